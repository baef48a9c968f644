//go:build !linux

package cluster

import "github.com/hashicorp/raft-wal/types"

// forAppends leaves a segment as it is: only Linux syncs data alone and durably.
func forAppends(file types.WritableFile) (types.WritableFile, error) { return file, nil }
