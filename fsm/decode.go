package fsm

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/coffer-secrets/coffer/fsm/fsmpb"
)

// Fields of the messages in command.proto, as they stand in front of their values: the
// number, and whether a varint or bytes follow.
const (
	commandVersion   = 1<<3 | uint64(protowire.VarintType)
	commandRequestID = 2<<3 | uint64(protowire.BytesType)
	commandFenceTerm = 3<<3 | uint64(protowire.VarintType)
	commandTime      = 4<<3 | uint64(protowire.VarintType)
	commandCheck     = 5<<3 | uint64(protowire.BytesType)
	commandWrite     = 6<<3 | uint64(protowire.BytesType)
	commandReply     = 7<<3 | uint64(protowire.BytesType)

	checkKey     = 1<<3 | uint64(protowire.BytesType)
	checkKind    = 2<<3 | uint64(protowire.VarintType)
	checkVersion = 3<<3 | uint64(protowire.VarintType)

	writeOp     = 1<<3 | uint64(protowire.VarintType)
	writeKey    = 2<<3 | uint64(protowire.BytesType)
	writeValue  = 3<<3 | uint64(protowire.BytesType)
	writeExpiry = 4<<3 | uint64(protowire.VarintType)
	writeOwner  = 5<<3 | uint64(protowire.BytesType)
)

// field is one field of a message.
type field struct {
	tag    uint64
	number uint64 // of a varint
	bytes  []byte // of bytes, nil if there are none; part of the message
}

// next takes the first field off a message. It returns false for a malformed one, and for
// forms that no field of a command has.
func (f *field) next(message *[]byte) bool {
	var n int
	if f.tag, n = protowire.ConsumeVarint(*message); n < 0 {
		return false
	}
	*message = (*message)[n:]
	switch protowire.Type(f.tag & 7) {
	case protowire.VarintType:
		f.number, n = protowire.ConsumeVarint(*message)
	case protowire.BytesType:
		if f.bytes, n = protowire.ConsumeBytes(*message); len(f.bytes) == 0 {
			f.bytes = nil
		}
	default:
		return false
	}
	if n < 0 {
		return false
	}
	*message = (*message)[n:]
	return true
}

// decoder parses commands into memory that it uses again: a command is valid until the next.
type decoder struct {
	cmd    fsmpb.Command
	checks []fsmpb.Check
	writes []fsmpb.Write
}

// transaction parses a transaction as Encode makes it. It returns nil for all else, such
// as a special command or a field that this version does not know: the library parses that. The
// command shares the bytes of data.
//
// Every replica parses every command. The library copies each field and allocates each
// operation, which cost a fifth of what it takes to apply a command.
func (d *decoder) transaction(data []byte) *fsmpb.Command {
	var f field
	checks, writes := 0, 0
	for rest := data; len(rest) > 0; {
		if !f.next(&rest) {
			return nil
		}
		switch f.tag {
		case commandCheck:
			checks++
		case commandWrite:
			writes++
		}
	}
	if checks+writes > MaxOps {
		return nil
	}
	d.checks, d.writes = zeroed(d.checks, checks), zeroed(d.writes, writes)
	d.cmd = fsmpb.Command{Checks: slices.Grow(d.cmd.Checks[:0], checks), Writes: slices.Grow(d.cmd.Writes[:0], writes)}
	for rest := data; len(rest) > 0; {
		if !f.next(&rest) || !d.add(&f) {
			return nil
		}
	}
	return &d.cmd
}

// zeroed returns n zero values, in the memory of list if they fit.
func zeroed[T any](list []T, n int) []T {
	clear(list)
	return slices.Grow(list[:0], n)[:n]
}

// add puts a field into a command.
func (d *decoder) add(f *field) bool {
	cmd := &d.cmd
	switch f.tag {
	case commandVersion:
		cmd.Version = uint32(f.number) // #nosec G115 -- what the library makes of it
	case commandRequestID:
		cmd.RequestId = f.bytes
	case commandFenceTerm:
		cmd.FenceTerm = f.number
	case commandTime:
		cmd.Time = int64(f.number) // #nosec G115 -- a negative one is encoded so
	case commandCheck:
		c := &d.checks[len(cmd.Checks)]
		cmd.Checks = append(cmd.Checks, c)
		return decodeCheck(c, f.bytes)
	case commandWrite:
		w := &d.writes[len(cmd.Writes)]
		cmd.Writes = append(cmd.Writes, w)
		return decodeWrite(w, f.bytes)
	case commandReply:
		cmd.Reply = f.bytes
	default:
		return false
	}
	return true
}

func decodeCheck(c *fsmpb.Check, message []byte) bool {
	for f := (field{}); len(message) > 0; {
		if !f.next(&message) {
			return false
		}
		switch f.tag {
		case checkKey:
			c.Key = f.bytes
		case checkKind:
			if f.number > uint64(fsmpb.Check_EXISTS) {
				return false
			}
			c.Kind = fsmpb.Check_Kind(f.number) // #nosec G115 -- bounded
		case checkVersion:
			c.Version = f.number
		default:
			return false
		}
	}
	return true
}

func decodeWrite(w *fsmpb.Write, message []byte) bool {
	for f := (field{}); len(message) > 0; {
		if !f.next(&message) {
			return false
		}
		switch f.tag {
		case writeOp:
			if f.number > uint64(fsmpb.Write_DELETE_PREFIX) {
				return false
			}
			w.Op = fsmpb.Write_Op(f.number) // #nosec G115 -- bounded
		case writeKey:
			w.Key = f.bytes
		case writeValue:
			w.Value = f.bytes
		case writeExpiry:
			w.Expiry = int64(f.number) // #nosec G115 -- a negative one is encoded so
		case writeOwner:
			w.Owner = f.bytes
		default:
			return false
		}
	}
	return true
}
