package peer

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/membership"
	"github.com/foci-store/foci/internal/cluster/oprunner"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/repair"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Repair makes two groups agree on an object: on its current content, and on the voids in its
// history. A void is a transaction that deletes one version. Repair calls done once.
func (p *Peer) Repair(job repair.Job, timeout time.Duration, done func(repair.Result)) {
	l := p.Layout()
	if l == nil {
		done(repair.Result{Err: membership.NoLayout()})
		return
	}
	cfg := quorum.Config{
		Plan: quorum.Plan{Epoch: l.Epoch}, Deadline: p.Now() + timeout,
		Clock: func() int64 { return time.Now().UnixNano() }, Nonce: nonce, CopiesStubs: true,
	}
	p.continueRepair(repair.New(cfg, job, repairCluster{p, job.ID, cfg.Deadline}), job.ID, done)
}

// repairCluster implements [repair.Cluster] for one object.
type repairCluster struct {
	p        *Peer
	id       foci.ID
	deadline time.Duration
}

// Config implements [repair.Cluster].
func (c repairCluster) Config(n foci.Name, level foci.Level) (quorum.Config, error) {
	return c.p.Config(n.Bucket, c.id, level, c.deadline)
}

// IsSteady implements [repair.Cluster].
func (c repairCluster) IsSteady(n foci.Name, groups []foci.Group) bool {
	l := c.p.Layout()
	if l.RegroupOf(n.Bucket) != nil || l.IsMoving(c.id.Prefix()) {
		return false
	}
	return !slices.ContainsFunc(groups, func(g foci.Group) bool { return !c.p.Reachable(g, c.id) })
}

// continueRepair runs the remaining operations of a repair, one after the other.
func (p *Peer) continueRepair(r *repair.Repair, id foci.ID, done func(repair.Result)) {
	step := r.Next(p.Now())
	if step == nil {
		done(r.Result())
		return
	}
	op := oprunner.Op{ID: id, Class: foci.Recovery, Deadline: step.Deadline, Among: step.Among, Done: func() { p.continueRepair(r, id, done) }}
	if step.Among == nil {
		op.Scope, op.Bucket = wire.ObjectScope(step.Name), step.Name.Bucket
	}
	p.Run(step.Machine, op)
}

// copyHedge is how long Copy waits for a group before it also asks the next
// group.
const copyHedge = 5 * time.Second

// Copy fetches one transaction of an object from any group other than excluded, which is the
// caller's own group. The done callback is called once.
func (p *Peer) Copy(id foci.ID, v foci.Version, excluded foci.Group, timeout time.Duration, done func(*record.Record, error)) {
	l := p.Layout()
	if l == nil {
		done(nil, membership.NoLayout())
		return
	}
	groups := slices.DeleteFunc(slices.Collect(l.Ring.Groups()), func(g foci.Group) bool { return g == excluded })
	if len(groups) == 0 {
		done(nil, foci.Errorf(foci.NotFound, "the cluster has no other group"))
		return
	}
	deadline := p.Now() + timeout
	y := quorum.NewAny(quorum.Config{
		Plan: quorum.Plan{Epoch: l.Epoch, Groups: groups}, Level: foci.One, Deadline: deadline, Hedge: copyHedge,
	}, wire.Fetch{ID: id, From: v, To: v, Limit: 1, MaxBytes: foci.MaxPayload})
	p.Run(y, oprunner.Op{ID: id, Class: foci.Recovery, Deadline: deadline, Among: groups, Done: func() {
		m, body, err := y.Result()
		if err != nil {
			done(nil, err)
			return
		}
		e := &m.Entries[0]
		done(&record.Record{Entry: e.Entry, ID: id, Name: m.Name, Meta: e.Meta, Payload: body}, nil)
	}})
}

// Reachable reports whether a channel is open to the node that owns an ID in a group.
func (p *Peer) Reachable(g foci.Group, id foci.ID) bool {
	l := p.Layout()
	if l == nil {
		return false
	}
	_, node, ok := l.Owner(g, id)
	return ok && p.paths.IsUp(node)
}

// GroupReachable reports whether a channel is open to at least one node that has a backend in the
// group.
func (p *Peer) GroupReachable(g foci.Group) bool {
	l := p.Layout()
	return l != nil && slices.ContainsFunc(l.Backends, func(b layout.Backend) bool { return b.Group == g && p.paths.IsUp(b.Node) })
}

// ResultMachine is an operation that ends with a result.
type ResultMachine[T any] interface {
	quorum.Machine
	Result() (T, error)
}

// RunOn runs an operation on an object as recovery traffic, and returns its result.
func RunOn[T any, M ResultMachine[T]](ctx context.Context, p *Peer, n foci.Name, level foci.Level, timeout time.Duration, create func(quorum.Config, foci.ID) M) (result T, err error) {
	id := foci.ObjectID(n)
	cfg, err := p.Config(n.Bucket, id, level, p.Now()+timeout)
	if err != nil {
		return result, err
	}
	m := create(cfg, id)
	p.RunAndWait(ctx, m, oprunner.Op{ID: id, Scope: wire.ObjectScope(n), Bucket: n.Bucket, Class: foci.Recovery, Deadline: cfg.Deadline})
	return m.Result()
}

// Exists reports whether an object exists, using a quorum read.
func (p *Peer) Exists(ctx context.Context, n foci.Name, timeout time.Duration) (bool, error) {
	found, err := RunOn(ctx, p, n, foci.Quorum, timeout, quorum.NewStat)
	return found.ReplicaState.Exists(), err
}

// StoreChunk stores a chunk in the groups of its bucket. The chunk must already
// have a version.
func (p *Peer) StoreChunk(ctx context.Context, chunk *record.Record, timeout time.Duration) error {
	var place record.ChunkMeta
	if err := codec.Unmarshal(chunk.Meta, &place); err != nil {
		return err
	}
	cfg, err := p.Config(chunk.Name.Bucket, chunk.ID, foci.Quorum, p.Now()+timeout)
	if err != nil {
		return err
	}
	w := quorum.NewChunk(cfg, *chunk)
	p.RunAndWait(ctx, w, oprunner.Op{
		ID: chunk.ID, Scope: wire.ChunkScope(chunk.Name.Bucket, place.Upload, place.Index), Bucket: chunk.Name.Bucket,
		Class: foci.Recovery, Deadline: cfg.Deadline,
	})
	_, err = w.Result()
	return err
}
