package node

import (
	"strings"
	"time"

	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/handshake"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// slowWrite is the latency threshold above which a write is traced even if the request did not ask for
// tracing.
const slowWrite = time.Second

// traceArrival records where a traced request came from.
func (rs *replicaService) traceArrival(in *mesh.Incoming, t *wire.Target) {
	if t.Trace.Noted() {
		rs.traces.Note(t.Trace, "%v for group %d came from %s by table %d, class %v", in.Method, t.Group, sender(in), in.From.Table, in.Class)
	}
}

func sender(in *mesh.Incoming) string {
	if in.Buffered {
		return "a forwarder at " + strings.TrimSuffix(in.From.Addr, handshake.RelaySuffix)
	}
	if in.From.Node.IsZero() {
		return "a client at " + in.From.Addr
	}
	return "node " + in.From.Node.Short()
}

// traceStored records the outcome of storing a record in the request's trace.
func (rs *replicaService) traceStored(m *wire.Store, since time.Time, dup bool, err error) {
	took := time.Since(since)
	if !m.Trace.Noted() && took < slowWrite {
		return
	}
	switch took = took.Round(10 * time.Microsecond); {
	case err != nil:
		rs.traces.Note(m.Trace, "record %v not stored, after %v: %v", m.Record.Version, took, err)
	case dup:
		rs.traces.Note(m.Trace, "record %v was already stored, after %v", m.Record.Version, took)
	default:
		rs.traces.Note(m.Trace, "record %v fsynced and visible after %v", m.Record.Version, took)
	}
}
