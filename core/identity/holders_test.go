package identity_test

import (
	"fmt"
	"testing"

	"github.com/coffer-secrets/coffer/core"
	"github.com/coffer-secrets/coffer/testing/kit"
)

// TestCallersKeepTheirOwnRights: callers with the same policies get their own paths and no other's,
// and follow every change at once, whether the caches hold all of them or one.
func TestCallersKeepTheirOwnRights(t *testing.T) {
	t.Parallel()
	for _, cacheBytes := range []int{1, core.DefaultCallerBytes} {
		t.Run(fmt.Sprint(cacheBytes), func(t *testing.T) {
			t.Parallel()
			s, _ := started(t, kit.Core(func(c *core.Config) { c.CallerBytes = cacheBytes }))
			const shared = `path "secret/home/*" { capabilities = ["read"] }
path "secret/team/{{identity.groups.names.team.metadata.area}}" { capabilities = ["read"] }
`
			s.Policy("team", shared+`path "secret/home/{{identity.entity.name}}" { capabilities = ["deny"] }`)
			callers, names := make([]session, 4), make([]string, 4)
			var members []string
			for i := range callers {
				names[i] = fmt.Sprint("caller-", i)
				callers[i] = login(t, s, names[i], nil)
				s.Put("identity/entity/id/"+callers[i].entity, body{"name": names[i]})
				members = append(members, callers[i].entity)
			}
			s.Put("identity/group/name/team", body{"policies": "team", "member_entity_ids": members, "metadata": body{"area": "north"}})
			expect := func(when, area string, ownDenied bool) {
				t.Helper()
				for i, c := range callers {
					for k, name := range names {
						if want := i != k || !ownDenied; c.reads(t, s, "secret/home/"+name) != want {
							t.Errorf("%s: %s and the home of %s: want %v", when, names[i], name, want)
						}
					}
					for _, at := range []string{"north", "south"} {
						if c.reads(t, s, "secret/team/"+at) != (at == area) {
							t.Errorf("%s: %s and the area %s: want %v", when, names[i], at, at == area)
						}
					}
				}
			}
			expect("at first", "north", true)
			s.Put("identity/group/name/team", body{"metadata": body{"area": "south"}})
			expect("after a change of the group", "south", true)
			names[0] = "renamed"
			s.Put("identity/entity/id/"+callers[0].entity, body{"name": names[0]})
			expect("after a new name", "south", true)
			s.Policy("team", shared)
			expect("after a change of the policy", "south", false)
			s.Policy("default", `path "secret/team/south" { capabilities = ["deny"] }`)
			expect("after a deny in the default policy", "", false)
		})
	}
}
