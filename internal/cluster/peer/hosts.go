package peer

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// The types in this file adapt a Peer to the Host interfaces of its parts, which document the methods.

// pathsHost implements pathfinder.Host.
type pathsHost struct{ p *Peer }

func (h pathsHost) Now() time.Duration { return h.p.Now() }

func (h pathsHost) Local(q *mesh.Request) error { return h.p.mesh.Local(q) }

func (h pathsHost) Rerouted() { h.p.ops.RouteChanged() }

func (h pathsHost) Note(id foci.TraceID, format string, args ...any) {
	h.p.traces.Note(id, format, args...)
}

// meshObserver implements mesh.Observer.
type meshObserver struct{ p *Peer }

func (o meshObserver) OnPeer(e mesh.PeerEvent) { o.p.onPeer(e) }
func (o meshObserver) OnListen(open []bool)    { o.p.Members.Listening(open) }

// membersHost implements membership.Host.
type membersHost struct{ p *Peer }

func (h membersHost) Wall() int64 { return h.p.cfg.Mesh.Now() }

func (h membersHost) Clock() time.Duration { return h.p.Now() }

func (h membersHost) Prefer(tables []foci.Table) { h.p.prefer(tables) }

func (h membersHost) Adopted(s *layout.Snapshot) error {
	if h.p.cfg.Adopted == nil {
		return nil
	}
	return h.p.cfg.Adopted(s)
}

func (h membersHost) Changed() { h.p.cfg.Host.Changed() }

// clientHost is the Host of a process that stores nothing. It runs slow handlers on the goroutine
// that reads the channel.
type clientHost struct{}

func (clientHost) Changed() {}

func (clientHost) PeerUp(foci.NodeID) {}

func (clientHost) RunSlow(in *mesh.Incoming, handler func(*mesh.Incoming)) { handler(in) }

func (clientHost) Describe(*report.NodeReport) {}

func (clientHost) Task(string, bool) (any, error) {
	return nil, foci.Errorf(foci.NotFound, "this process stores nothing")
}
