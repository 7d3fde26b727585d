package membership

import (
	"bytes"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Handlers returns the route and layout handlers that every member serves. Only
// the layout handler may block.
func (m *Members) Handlers() []serve.Handler {
	return []serve.Handler{
		serve.On(m.serveRoutes), serve.On(m.serveDigest), serve.On(m.watchers.serve), serve.On(m.serveLayout),
	}
}

// serveRoutes merges the routes that a member sent and returns the requested
// routes. Routes, locations and epochs from a transport client are ignored, because
// nodes keep no state about such clients.
func (m *Members) serveRoutes(in *mesh.Incoming, q *wire.Routes) {
	if in.From.Role != foci.RoleTransport {
		m.learn(&in.From, q.Routes)
		m.learnLocations(&in.From, q.Locations)
	}
	if !m.quota.admit(in) {
		return
	}
	routes := m.view.requestedRoutes(q, verifies(in.From))
	m.quota.reply(in, &wire.Routes{Epoch: m.epoch(), Routes: routes, Locations: m.locationsOf(routes)})
	m.observeEpoch(in, q.Epoch)
}

// serveDigest responds with the route versions that differ from the requester's
// digest.
func (m *Members) serveDigest(in *mesh.Incoming, q *wire.Digest) {
	if !m.quota.admit(in) {
		return
	}
	v := m.view.versions(q.Sums)
	if s := m.cfg.Layout.Load(); s != nil {
		v.Epoch, v.Layout = s.Epoch, s.Sum()
	}
	m.quota.reply(in, &v)
	m.observeEpoch(in, q.Epoch)
}

// observeEpoch starts a layout search if a member reports a newer epoch.
func (m *Members) observeEpoch(in *mesh.Incoming, epoch foci.Epoch) {
	if epoch > m.epoch() && in.From.Role != foci.RoleTransport {
		m.SearchLayout()
		m.layouts.exchange(in.From.Node) // a running search may have asked this member too early
	}
}

// serveLayout responds with the current layout. It can be slow, because a
// layout can be large.
func (m *Members) serveLayout(in *mesh.Incoming, _ *wire.AskLayout) {
	s := m.cfg.Layout.Load()
	if s == nil {
		in.Fail(foci.Errorf(foci.NotReady, "this node has no layout"))
		return
	}
	b, err := s.Compact()
	if err != nil {
		in.Fail(err)
		return
	}
	in.Reply(nil, bytes.Clone(b)) // Reply takes ownership, and the compact form is shared
}

func (v *view) requestedRoutes(q *wire.Routes, proofs bool) []wire.Route {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.routes.Answer(q, proofs)
}

func (v *view) versions(sums []uint64) wire.Versions {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.routes.Versions(sums)
}
