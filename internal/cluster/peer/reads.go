package peer

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// probeTimeout is how long a probe waits for a slow disk.
	probeTimeout = 10 * time.Second
	// queryProbeBytes is how much content a probe reads when it stands in for a version query.
	queryProbeBytes = 64 << 10
)

// ReadConfig is like [Peer.Config] for an operation that reads content. The order of the groups and the hedging delay follow the
// latency of such reads. The op argument supplies the ID, the bucket, the scope and the deadline.
//
// ReadConfig may start a probe, which reads the same object from a disk that readers avoid. No operation waits for a probe.
func (p *Peer) ReadConfig(op *Op, level foci.Level, purpose path.Purpose, bytes int) (quorum.Config, error) {
	cfg, advice, err := p.config(op.Bucket, op.ID, level, path.Work{Purpose: purpose, Bytes: bytes, Deadline: op.Deadline})
	// Even an idle node polls the reserved buckets, so a probe for such a read would wake a sleeping disk.
	if advice.Probe != 0 && (!rights.IsReserved(op.Bucket) || !p.MaySleep()) {
		p.probeDisk(op, &cfg.Plan, &advice, bytes)
	}
	return cfg, err
}

// probeDisk sends the probe that the advice asks for. The runner reports the response time like that of any other request.
func (p *Peer) probeDisk(op *Op, plan *quorum.Plan, advice *path.Advice, bytes int) {
	to := wire.Target{Epoch: plan.Epoch, Group: advice.Probe}
	probe := Op{
		ID: op.ID, Bucket: op.Bucket, Scope: op.Scope, Object: op.Object, Class: op.Class,
		Deadline: p.Now() + probeTimeout, Stall: probeTimeout, Resends: -1, Done: func() {},
	}
	if advice.ProbeKind == path.Lookup {
		p.Start(quorum.NewSingle(to.Group, &wire.Query{Target: to, ID: op.ID, Inline: 1, For: wire.ForRead}), probe)
		return
	}
	fetch := &wire.Fetch{Target: to, ID: op.ID, Limit: 1, MaxBytes: queryProbeBytes}
	if bytes > 0 {
		fetch.MaxBytes = uint32(bytes)
	}
	if plan.Erasure != nil {
		fetch.Mode = wire.FetchStored // The node must read its own disk instead of decoding the record.
	}
	p.Start(quorum.NewSingle(to.Group, fetch), probe)
}

// hedgeBudget implements [quorum.Budget] for a Peer. Its methods are called under the lock of any lane of the runner.
type hedgeBudget struct{ p *Peer }

func (b hedgeBudget) SpendHedge(bytes int) bool { return b.p.paths.SpendHedge(bytes) }

func (b hedgeBudget) IsDown(g foci.Group, token uint64) bool {
	r, ok := b.owner(g, token)
	return !ok || !b.p.paths.IsUp(r.Node) && b.p.paths.Relay(r.Node).IsZero()
}

func (b hedgeBudget) IsBusy(g foci.Group, token uint64, within time.Duration) bool {
	r, ok := b.owner(g, token)
	return ok && b.p.paths.IsBusy(r, within)
}

func (b hedgeBudget) owner(g foci.Group, token uint64) (path.Replica, bool) {
	o, ok := b.p.Layout().Ring.OwnerAt(g, token)
	return path.Replica{Group: g, Node: o.Node, Backend: o.Backend}, ok
}
