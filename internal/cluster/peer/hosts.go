package peer

import (
	"time"

	"github.com/foci-store/foci"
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
