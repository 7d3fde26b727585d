package peer

import (
	"strings"

	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// serveStatus serves a status request. A request that starts a task is recorded in the audit log.
func (p *Peer) serveStatus(in *mesh.Incoming, q *wire.Ask) {
	task, starts := strings.CutPrefix(q.What, wire.Do)
	if !starts {
		_ = status.Serve(in, q, p) // The requester has received the error.
		return
	}
	e := in.AuditEntry("task." + task)
	if text, is := strings.CutPrefix(task, status.AskCollect); is {
		e.Action = "task.gc"
		if options, err := status.ParseCollectRequest(text); err == nil {
			e.Detail = options
		}
	}
	p.cfg.Mesh.Audit.Change(e, status.Serve(in, q, p))
}
