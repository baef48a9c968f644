package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/coffer-secrets/coffer/testing/bench/load"
)

// fleetRules is how many paths the policy of a fleet has beside the one that is read.
const fleetRules = 20

// fleetReads are reads by as many callers as a list has names, in turn. Each has a token and an
// entity of its own, as after a login, and the default policy beside one that all share.
func fleetReads(a *admin, conns int) (script, error) {
	path, name := a.mountKV(), a.target.mount+"fleet"
	var rules strings.Builder
	fmt.Fprintf(&rules, "path \"%s/data/app/*\" { capabilities = [\"read\"] }\n", path)
	for i := range fleetRules {
		fmt.Fprintf(&rules, "path \"%s/data/team-%d/*\" { capabilities = [\"read\", \"update\"] }\n", path, i)
	}
	a.post("sys/policies/acl/"+name, fmt.Sprintf(`{"policy":%q}`, rules.String()))
	a.post("auth/token/roles/"+name, fmt.Sprintf(`{"allowed_policies":%q,"allowed_entity_aliases":"*","orphan":true}`, name))
	if a.err != nil {
		return nil, a.err
	}
	a.target.undo = append(a.target.undo, "auth/token/roles/"+name, "sys/policies/acl/"+name)
	list := make([][]byte, a.target.names)
	err := a.each(conns, len(list), func(c *load.Conn, i int) error {
		body := fmt.Sprintf(`{"entity_alias":"%s-%d","policies":[%q],"ttl":"1h"}`, name, i, name)
		token, err := madeToken(c, load.Message(http.MethodPost, "/v1/auth/token/create/"+name, a.target.token, body))
		list[i] = load.Message(http.MethodGet, fmt.Sprintf("/v1/%s/data/app/%d/database", path, i%secrets), token, "")
		return err
	})
	var next atomic.Uint64 // goes on from round to round
	return requests(func(int, int) []byte { return list[next.Add(1)%uint64(len(list))] }), err
}

// each does something so many times, over several connections at once.
func (a *admin) each(conns, times int, do func(c *load.Conn, i int) error) error {
	workers, stop, err := callers(a.ctx, a.target, 0, conns, func(c *load.Conn, conn, n int) error { return do(c, n*conns+conn) })
	if err != nil {
		return err
	}
	defer stop()
	failed := make(chan error, conns)
	for conn, w := range workers {
		go func() {
			var err error
			for n := 0; n*conns+conn < times && err == nil; n++ {
				err = w.Do(n)
			}
			failed <- err
		}()
	}
	for range workers {
		err = errors.Join(err, <-failed)
	}
	return err
}

// madeToken sends a request that makes a token.
func madeToken(c *load.Conn, request []byte) (string, error) {
	status, body, err := c.Ask(request)
	if err != nil {
		return "", err
	}
	if status != http.StatusOK {
		return "", &load.StatusError{Status: status, Body: body}
	}
	var made struct {
		Auth struct {
			Token string `json:"client_token"`
		} `json:"auth"`
	}
	err = json.Unmarshal(body, &made)
	return made.Auth.Token, err
}
