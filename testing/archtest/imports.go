package archtest

import (
	"slices"
	"strconv"
	"strings"
)

// arrow says what the packages under a folder may import of this module.
type arrow struct {
	from string
	// to are folders; "..." at the end takes in what is below.
	to []string
	// own says that it may import what lies below its own folder.
	own bool
}

// contract is what an engine, and who calls one, knows of engines; charset is for
// all that read what people saved.
var contract = []string{"engines", "engines/schema", "charset", "charset/pemtext"}

// kitOfEngines is what engines share; each may do without.
var kitOfEngines = []string{
	"engines/usernames", "engines/outcomes", "engines/recurring", "engines/programs", "engines/outbound", "engines/resource", "engines/leased", "engines/kept", "engines/directory",
	"engines/passcodes", "engines/accesskeys", "engines/azureaccess", "engines/gcpaccess",
}

// arrows are those of the design, the narrowest folder first. Folders that are not named
// may not import anything of the module.
var arrows = []arrow{
	{from: "testing", to: []string{"..."}},
	{from: "cmd", to: []string{
		"cmd/...", "http/...", "core/...", "engines/...", "auth/...", "fsm/...", "cluster/...", "seal/...", "client/...", "crash", "charset/...",
		"clouds/...",
	}},
	{from: "http", to: append([]string{"core/...", "seal", "fsm"}, contract...), own: true},
	// The system's paths show who is locked out, and unlock them. Second factors have
	// the passcodes that the engine for them has.
	{from: "core", to: append([]string{"fsm", "fsm/fsmpb", "seal", "cache", "auth/lockout", "engines/passcodes", "crash"}, contract...), own: true},
	{from: "cluster", to: []string{"fsm", "fsm/fsmpb", "crash"}, own: true},
	{from: "fsm", to: []string{"cache"}, own: true},
	{from: "seal", to: []string{"cache", "charset/pemtext", "clouds/..."}, own: true},
	{from: "client", to: []string{"charset"}, own: true},
	{from: "charset", own: true},
	{from: "clouds", own: true},
	{from: "engines/schema", to: []string{"engines", "charset"}},
	{from: "engines/enginetest", to: contract},
	{from: "engines/usernames"},
	{from: "engines/passcodes"},
	{from: "engines/outcomes", to: []string{"engines"}},
	{from: "engines/recurring", to: []string{"engines"}},
	{from: "engines/programs", to: []string{"engines"}},
	{from: "engines/outbound", to: []string{"engines", "charset/pemtext"}},
	{from: "engines/resource", to: []string{"engines"}},
	{from: "engines/leased", to: []string{"engines", "engines/resource", "engines/usernames"}},
	{from: "engines/kept", to: []string{"engines", "engines/outcomes", "engines/recurring"}},
	{from: "engines/directory", to: []string{"charset/pemtext", "engines", "engines/outbound", "engines/resource"}},
	{from: "engines/accesskeys", to: []string{"engines", "engines/outcomes", "engines/recurring", "engines/resource", "clouds"}},
	{from: "engines/azureaccess", to: []string{"engines", "engines/outbound", "engines/outcomes", "engines/resource", "clouds/..."}},
	{from: "engines/gcpaccess", to: []string{"engines", "engines/outbound", "engines/outcomes", "engines/resource", "clouds/..."}},
	{from: "engines/database/sqldb", to: []string{"engines/database"}},
	{from: "engines/*", to: append(append(kitOfEngines, "clouds/..."), contract...), own: true},
	{from: "engines"},
	{from: "auth/lockout", to: []string{"engines"}},
	{from: "auth/*", to: append([]string{"auth", "auth/lockout", "auth/signed", "engines/outbound", "engines/directory", "engines/resource", "engines/tokenparams", "engines/programs", "engines/usernames", "engines/accesskeys", "engines/azureaccess", "engines/gcpaccess", "clouds/..."}, contract...), own: true},
	{from: "auth", to: append([]string{"engines/resource", "engines/tokenparams"}, contract...)},
}

// kits are packages for tests, which only tests may import.
var kits = []string{"testing/...", "engines/enginetest", "fsm/fsmtest"}

// speaksHTTP are the folders that serve HTTP, or carry something over it.
var speaksHTTP = []string{"http", "cmd", "client", "testing", "cluster/wire", "core/audit/post"}

// asksOverHTTP are the folders below which packages may import net/http as clients of
// other systems. The call rules keep them from serving it.
var asksOverHTTP = []string{"engines", "auth", "seal", "clouds"}

// knowsHTTP reports whether a package may import net/http.
func knowsHTTP(dir string) bool {
	return slices.ContainsFunc(speaksHTTP, func(root string) bool { return under(dir, root) }) ||
		asksHTTP(dir) && !slices.Contains(contract, dir)
}

func asksHTTP(dir string) bool {
	return slices.ContainsFunc(asksOverHTTP, func(root string) bool { return dir != root && under(dir, root) })
}

// imports checks the imports of one file.
func imports(f *File) (findings []Finding) {
	for _, spec := range f.ast.Imports {
		name, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			continue // it would not have parsed
		}
		report := func(rule, text string) {
			findings = append(findings, Finding{Rule: rule, Where: f.Path, Line: f.line(spec.Pos()), Text: text})
		}
		to, internal := strings.CutPrefix(name, Module+"/")
		switch {
		case internal && !allowed(f, to):
			report("arrow", f.Dir()+" may not import "+to)
		case f.Test:
		case name == "net/http" && !knowsHTTP(f.Dir()):
			report("http", "nothing below http knows HTTP")
		case under(f.Dir(), "fsm") && !under(f.Dir(), "fsm/fsmtest") && unsound(name):
			report("determinism", "the state machine may not use "+name)
		}
	}
	return findings
}

// unsound are packages that would make two replicas differ, or reach beyond
// their store.
func unsound(name string) bool {
	return strings.HasPrefix(name, "math/rand") || name == "crypto/rand" || name == "net" || strings.HasPrefix(name, "net/") ||
		strings.HasPrefix(name, "github.com/hashicorp/raft")
}

func allowed(f *File, to string) bool {
	if f.Test {
		return !under(to, "cmd") || under(to, "cmd/builtin") || under(f.Dir(), "cmd") // a test may put the parts together itself
	}
	if matches(kits, to) {
		return under(f.Dir(), "testing") || under(f.Dir(), to)
	}
	for _, a := range arrows {
		if own, ok := a.holds(f.Dir()); ok {
			return a.own && under(to, own) || matches(a.to, to)
		}
	}
	return false
}

// holds reports whether the arrow is that of a folder, and which folder is its
// own: with "engines/*" that of its engine.
func (a arrow) holds(dir string) (own string, ok bool) {
	base, each := strings.CutSuffix(a.from, "/*")
	if !each {
		return base, under(dir, base)
	}
	rest, ok := strings.CutPrefix(dir, base+"/")
	first, _, _ := strings.Cut(rest, "/")
	return base + "/" + first, ok
}

// under reports whether a folder is another one or lies below it.
func under(dir, root string) bool { return dir == root || strings.HasPrefix(dir, root+"/") }

func matches(patterns []string, dir string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		if base, deep := strings.CutSuffix(p, "..."); deep {
			return base == "" || under(dir, strings.TrimSuffix(base, "/"))
		}
		return dir == p
	})
}
