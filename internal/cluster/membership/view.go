package membership

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/lockorder"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// view is this process's knowledge of the other members. Only view's methods
// take mu; they are defined in the files that use them.
type view struct {
	mu lockorder.Mutex[lockorder.Members]

	// Guarded by mu.
	routes      *route.Routes
	spread      route.Spread
	tables      []foci.Table // route tables in use, best first; may be empty until the first handshake
	tablesFixed bool         // tables come from the configuration or from our own addresses
	seeds       route.Seeds
	absent      route.Absences
	unsaved     bool          // the routes have changed since they were last saved
	changed     chan struct{} // closed and replaced at each change
}

func (v *view) init(routes *route.Routes, tables []foci.Table) {
	v.routes, v.tables, v.tablesFixed, v.changed = routes, tables, len(tables) > 0, make(chan struct{})
}

// notify wakes the goroutines that wait for something to change.
func (v *view) notify() {
	v.mu.Lock()
	defer v.mu.Unlock()
	close(v.changed)
	v.changed = make(chan struct{})
}

// change returns a channel that is closed at the next change.
func (v *view) change() <-chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.changed
}

// setInitialTable makes t, the route table of a link, the only table in use. It does nothing if a table is
// already in use.
func (v *view) setInitialTable(t foci.Table) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.tables) == 0 {
		v.tables = []foci.Table{t}
	}
}

// uses reports whether this process uses the route table t.
func (v *view) uses(t foci.Table) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Contains(v.tables, t)
}

// ownTables returns the route tables that this process uses, best first.
func (v *view) ownTables() []foci.Table {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.tables)
}

// tablesOf returns the route tables of the addresses that a node has announced.
func (v *view) tablesOf(id foci.NodeID) []foci.Table {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.routes.Tables(id)
}

func (v *view) peerUp(id foci.NodeID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.spread.PeerUp(id)
}

func (v *view) peerDown(id foci.NodeID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.spread.PeerDown(id)
}

// empty reports whether no route is known.
func (v *view) empty() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.routes.Len() == 0
}

// self returns this node's own route.
func (v *view) self() wire.Route {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.routes.Self()
}

// entries returns all known routes.
func (v *view) entries() []wire.Route {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.routes.Entries()
}

// merged describes the changes that a merge made.
type merged struct {
	route.Changes
	restarted   []foci.NodeID // the subset of Nodes whose incarnation changed
	needsGossip bool          // the merge produced changes to gossip
}

// merge merges entries that a node has sent. The now argument is the wall-clock time.
func (v *view) merge(from foci.NodeID, entries []wire.Route, now int64, member bool) (m merged) {
	v.mu.Lock()
	defer v.mu.Unlock()
	before := make(map[foci.NodeID]foci.Incarnation, len(entries))
	for i := range entries {
		if e, ok := v.routes.Entry(entries[i].Node); ok {
			before[e.Node] = e.Incarnation
		}
	}
	m.Changes = v.routes.Merge(from, entries, now)
	m.needsGossip = member && v.spread.Learned(from, &m.Changes)
	v.unsaved = v.unsaved || len(m.Nodes) > 0
	for _, id := range m.Nodes {
		v.absent.Forget(id)
		if e, _ := v.routes.Entry(id); before[id] != e.Incarnation {
			m.restarted = append(m.restarted, id)
		}
	}
	return m
}
