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
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// repairRestarts limits how often the read of a repair restarts. The limit is small because each
// restart sends the missing records again, and the caller repeats a failed repair anyway.
const repairRestarts = 2

// Repair makes two groups agree on an object: on its current content, and on the voids in its
// history from firstVersion on. A void is a transaction that deletes one version.
//
// Repair runs a read with read repair against just these groups: both report their state, and
// each receives the records that it lacks. Two groups need not form a quorum, so the result of
// the read is discarded. If both group arguments are the same, Repair instead confirms the
// content with a compare-and-set.
//
// The done callback is called once with the work performed. An Outbid error means that a
// quorum agrees, but one of the two groups still rejects a record that it lacks.
func (p *Peer) Repair(id foci.ID, firstVersion foci.Version, one, other foci.Group, timeout time.Duration, done func(quorum.Effort, error)) {
	r := &repair{p: p, id: id, from: firstVersion, groups: []foci.Group{one, other}, deadline: p.Now() + timeout, done: done}
	r.start()
}

// RepairForRead is like [Peer.Repair] for a reader that waits. The copies may use the reserve of a full disk.
func (p *Peer) RepairForRead(id foci.ID, firstVersion foci.Version, one, other foci.Group, timeout time.Duration, done func(quorum.Effort, error)) {
	r := &repair{p: p, id: id, from: firstVersion, groups: []foci.Group{one, other}, deadline: p.Now() + timeout, access: wire.AccessCopy, done: done}
	r.start()
}

func (r *repair) start() {
	switch {
	case r.p.Layout() == nil:
		r.finish(membership.NoLayout())
	case r.groups[0] == r.groups[1]: // the content that the group received in a range transfer has not been confirmed
		r.groups = r.groups[:1]
		r.confirm()
	default:
		r.compare(func(err error) {
			if foci.KindOf(err) == foci.Outbid {
				r.confirm()
				return
			}
			r.finish(err)
		})
	}
}

// repair is one call of [Peer.Repair]. Its operations run one after the other.
type repair struct {
	p        *Peer
	id       foci.ID
	from     foci.Version
	groups   []foci.Group
	deadline time.Duration
	access   wire.Access
	effort   quorum.Effort // summed over all operations of the repair
	done     func(quorum.Effort, error)
}

func (r *repair) finish(err error) { r.done(r.effort, err) }

// config returns the configuration for an operation on the groups being repaired.
func (r *repair) config() quorum.Config {
	return quorum.Config{
		Plan: quorum.Plan{Epoch: r.p.Layout().Epoch, Groups: r.groups}, Level: foci.All, Deadline: r.deadline, Restarts: repairRestarts,
		Clock: func() int64 { return time.Now().UnixNano() }, Nonce: nonce, Owners: foci.MaxGroups, Access: r.access,
		CopiesStubs: r.p.Layout().Allows(feature.Recovery),
	}
}

// compare compares the groups being repaired and copies the missing records to each group.
func (r *repair) compare(done func(error)) {
	r.read(r.config(), oprunner.Op{ID: r.id, Class: foci.Recovery, Deadline: r.deadline, Among: r.groups}, done)
}

// read runs one comparison of the replicas' logs and adds its work to r.effort.
func (r *repair) read(cfg quorum.Config, op oprunner.Op, done func(error)) {
	m := quorum.NewRepair(cfg, r.id, r.from)
	op.Done = func() {
		r.effort.Add(m.Effort())
		_, err := m.Result()
		done(err)
	}
	r.p.Run(m, op)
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

// Exists reports whether an object exists, using a quorum read.
func (p *Peer) Exists(ctx context.Context, n foci.Name, timeout time.Duration) (bool, error) {
	id := foci.ObjectID(n)
	cfg, err := p.Config(n.Bucket, id, foci.Quorum, p.Now()+timeout)
	if err != nil {
		return false, err
	}
	r := quorum.NewStat(cfg, id)
	p.RunAndWait(ctx, r, oprunner.Op{ID: id, Scope: wire.ObjectScope(n), Bucket: n.Bucket, Class: foci.Recovery, Deadline: cfg.Deadline})
	found, err := r.Result()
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
