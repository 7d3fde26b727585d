package lint

import (
	"slices"
	"strings"
)

// clientFolders lists the folders that must not link a storage engine, and engines lists the
// storage engines. A program that only talks to a cluster should not contain a storage engine.
var (
	clientFolders = []string{"client"}
	engines       = []string{"internal/storage/store", "github.com/cockroachdb/pebble"}
)

// LightClients checks that the public client packages import no storage engine, directly or
// indirectly.
func LightClients(m *Module) []Finding {
	imports := map[string][]string{}
	for _, p := range m.Packages {
		imports[p.Rel] = p.Imports
	}
	var out []Finding
	for _, p := range m.Packages {
		if !slices.ContainsFunc(clientFolders, func(f string) bool { return within(p.Rel, f) }) {
			continue
		}
		if chain := m.engineBelow(imports, p.Rel, map[string]bool{}); chain != nil {
			out = append(out, Finding{File: p.Rel, Msg: "links a storage engine: " + strings.Join(chain, " imports ")})
		}
	}
	return out
}

// engineBelow returns a chain of imports from a package to a storage engine, or nil if there is
// none.
func (m *Module) engineBelow(imports map[string][]string, from string, seen map[string]bool) []string {
	if slices.ContainsFunc(engines, func(e string) bool { return within(from, e) }) {
		return []string{from}
	}
	if seen[from] {
		return nil
	}
	seen[from] = true
	for _, imp := range imports[from] {
		if chain := m.engineBelow(imports, m.rel(imp), seen); chain != nil {
			return append([]string{from}, chain...)
		}
	}
	return nil
}
