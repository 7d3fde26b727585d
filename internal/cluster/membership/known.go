package membership

import (
	"slices"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// KnownRoute is a node's route together with the peer that sent it. From is
// zero for routes taken from the layout and for this process's own route.
type KnownRoute struct {
	wire.Route
	From foci.NodeID
}

// Known returns the known routes. For a node that has not announced a route,
// Known uses the addresses in the layout.
func (m *Members) Known() []KnownRoute {
	known := m.view.known()
	l := m.Layout()
	if l == nil {
		return known
	}
	for i := range l.Nodes {
		n := &l.Nodes[i]
		if slices.ContainsFunc(known, func(r KnownRoute) bool { return r.Node == n.ID }) {
			continue
		}
		r := KnownRoute{Route: wire.Route{Node: n.ID, Role: foci.RoleData}}
		for _, a := range n.Addrs {
			r.Addrs = append(r.Addrs, a.String())
		}
		known = append(known, r)
	}
	return known
}

// Routes returns all known routes as a message for other processes.
func (m *Members) Routes() wire.Routes {
	return wire.Routes{Epoch: m.epoch(), Routes: wire.FitRoutes(m.view.entries())}
}

// Self returns the route that this member advertises.
func (m *Members) Self() wire.Route { return m.view.self() }

// Tables returns the route tables in which a node has addresses. It uses the
// node's announced route, or else the layout.
func (m *Members) Tables(id foci.NodeID) []foci.Table {
	if announced := m.view.tablesOf(id); len(announced) > 0 {
		return announced
	}
	return route.TablesOf(layoutPlacement(m.Layout(), id).Addrs)
}

// OwnTables returns the route tables that this process uses, best first.
func (m *Members) OwnTables() []foci.Table { return m.view.ownTables() }

// At returns the host:port of the live link to a node, or "" if no link is up.
func (e *env) At(id foci.NodeID) string {
	if l := e.mesh.Peer(id); l != nil && l.Up() {
		return l.Peer().Addr
	}
	return ""
}

// MayLink reports whether this process may keep a link to a node. With Config.Stay, it links only to
// its seeds.
func (e *env) MayLink(id foci.NodeID) bool {
	return !e.cfg.Stay || e.mesh.Peer(id) != nil
}

// RouteCounters counts the route messages of a process.
type RouteCounters struct {
	Told     uint64 `json:"told"`     // gossip messages sent
	Compared uint64 `json:"compared"` // digest comparisons with a peer
	Watched  uint64 `json:"watched"`  // responses to watches
}

type counters struct{ gossipSent, compared, watched atomic.Uint64 }

// RouteCounters returns the counters of this process.
func (m *Members) RouteCounters() RouteCounters {
	c := &m.counters
	return RouteCounters{Told: c.gossipSent.Load(), Compared: c.compared.Load(), Watched: c.watched.Load()}
}

// present returns the routes of nodes that have neither left nor expired.
func (v *view) present() []wire.Route {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.routes.Present()
}

// known returns the present routes, each with the peer that sent it.
func (v *view) known() []KnownRoute {
	v.mu.Lock()
	defer v.mu.Unlock()
	var all []KnownRoute
	for _, r := range v.routes.Present() {
		all = append(all, KnownRoute{r, v.routes.LearnedFrom(r.Node)})
	}
	return all
}
