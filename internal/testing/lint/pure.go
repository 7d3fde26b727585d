package lint

import (
	"fmt"
	"go/ast"
	"slices"
	"strings"
)

// impure lists the standard packages that provide I/O, concurrency or randomness. An entry
// includes its subpackages, except net/netip, which holds only values.
var impure = []string{
	"net", "os", "sync", "math/rand", "crypto/rand", "syscall", "io/ioutil", "log", "plugin", "unsafe", "testing",
}

// pureFunctions names a package that counts as pure, although it has pools, and goroutines that end before a call
// returns. Its results depend only on its arguments, as TestPayloadIsTheSameOnAnyNumberOfCPUs shows.
const pureFunctions = "internal/protocol/compress"

// sharedPackages lists the packages that every state machine may import.
var sharedPackages = []string{"internal/protocol/reserved", "internal/protocol/report", "internal/protocol/remedy", "internal/protocol/codec", pureFunctions, "internal/protocol/fsformat", "internal/core/backoff", "internal/core/invariant", "internal/core/mutant", "internal/core/sorted", "internal/protocol/record", "internal/protocol/rights", "internal/protocol/version", "internal/protocol/wire"}

var pureBelow = map[string]bool{"net/netip": true}

// clockReaders are the functions of package time that read or wait for the clock.
var clockReaders = map[string]bool{
	"Now": true, "Since": true, "Until": true, "Sleep": true, "After": true, "AfterFunc": true,
	"Tick": true, "NewTimer": true, "NewTicker": true,
}

// composed maps a state machine to the other state machines that it may import.
var composed = map[string][]string{
	"internal/core/operation":     {"internal/core/coded", "internal/core/path", "internal/core/quorum", "internal/core/txn"},
	"internal/core/coded":         {"internal/core/erasure", "internal/core/quorum"},
	"internal/core/listing":       {"internal/core/quorum", "internal/core/ring"},
	"internal/core/feed":          {"internal/core/quorum", "internal/core/ring", "internal/core/versionset"},
	"internal/core/disklife":      {"internal/core/diskgen", "internal/core/diskhealth"},
	"internal/core/startup":       {"internal/core/diskgen", "internal/core/diskhealth"},
	"internal/core/mount":         {"internal/core/schedule"},
	"internal/core/regroup":       {"internal/core/rangetransfer", "internal/core/ring"},
	"internal/core/paxos":         {"internal/core/quorum", "internal/core/object"},
	"internal/core/versioning":    {"internal/core/paxos", "internal/core/quorum"},
	"internal/core/casrecord":     {"internal/core/paxos", "internal/core/quorum"},
	"internal/core/repair":        {"internal/core/paxos", "internal/core/quorum"},
	"internal/core/claims":        {"internal/core/casrecord", "internal/core/quorum"},
	"internal/core/objectlock":    {"internal/core/casrecord", "internal/core/claims", "internal/core/paxos", "internal/core/quorum", "internal/core/versioning", "internal/core/versionset"},
	"internal/core/paxos/promise": {"internal/core/share"}, // its table is shared fairly among principals
	"internal/core/share":         {"internal/core/rate"},  // a budget has one limiter per principal
	"internal/core/scrub":         {"internal/core/rate"},
	"internal/core/quorum":        {"internal/core/object", "internal/core/erasure"}, // interprets an object's history
	"internal/core/digest":        {"internal/core/ring"},                            // finds the token ranges that two backends share
	"internal/core/rangetransfer": {"internal/core/ring"},                            // finds the token ranges that move and their previous owners
	"internal/core/path":          {"internal/core/route"},                           // parsed addresses
	"internal/core/link":          {"internal/core/path", "internal/core/route"},     // a link dials the addresses that path picks
}

// PureMachines checks that internal/core and internal/protocol take time and randomness as
// arguments, start no goroutines, do no I/O, and import only the allowed packages.
func PureMachines(m *Module) []Finding {
	var out []Finding
	for _, p := range m.Packages {
		if !within(p.Rel, "internal/core") && !within(p.Rel, "internal/protocol") || p.Rel == pureFunctions {
			continue
		}
		for _, imp := range p.Imports {
			if why := impureImport(m, p.Rel, imp); why != "" {
				out = append(out, Finding{File: p.Rel, Msg: "imports " + imp + ": " + why})
			}
		}
		for _, s := range p.Sources {
			if !s.Test {
				out = append(out, impureCalls(m, s)...)
			}
		}
	}
	return out
}

func impureImport(m *Module, from, imp string) string {
	if m.own(imp) {
		to := m.rel(imp)
		leaf := slices.Contains(sharedPackages, to)
		if to == "." || leaf || within(to, from) || slices.Contains(composed[from], to) {
			return ""
		}
		return "a state machine may import only the root package and the packages listed in sharedPackages and composed, in internal/testing/lint"
	}
	if pureBelow[imp] {
		return ""
	}
	for _, bad := range impure {
		if within(imp, bad) {
			return "a state machine must not use files, sockets, locks, clocks or randomness; pass the values in as arguments"
		}
	}
	return ""
}

func impureCalls(m *Module, s *Source) []Finding {
	var out []Finding
	clock := importName(s.AST, "time")
	ast.Inspect(s.AST, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			out = append(out, Finding{s.Rel, m.line(n), "a state machine must not start goroutines; return an effect for the caller to carry out"})
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && clock != "" && x.Name == clock && clockReaders[n.Sel.Name] {
				out = append(out, Finding{s.Rel, m.line(n), fmt.Sprintf("time.%s: a state machine must not read the clock; pass the time in as an argument", n.Sel.Name)})
			}
		}
		return true
	})
	return out
}

// importName returns the name under which f imports path, or "" if f does not import it.
func importName(f *ast.File, path string) string {
	for _, i := range f.Imports {
		if strings.Trim(i.Path.Value, `"`) != path {
			continue
		}
		if i.Name != nil {
			return i.Name.Name
		}
		return path[strings.LastIndexByte(path, '/')+1:]
	}
	return ""
}
