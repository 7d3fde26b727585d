package coder

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	requestTimeout = 30 * time.Second
	maxSurveys     = 32 // maxSurveys limits the concurrent censuses of one backend.
	maxConversions = 4  // maxConversions limits the records that one backend holds in memory.
	anySpare       = math.MaxInt
)

// outcome is the result of an attempt to convert a record.
type outcome uint8

const (
	waiting  outcome = iota // waiting means that the record needs another attempt.
	done                    // done means that the record has the right form, or is gone.
	ignored                 // ignored means that the record cannot be decoded and is not needed.
	lost                    // lost means that the record is needed and cannot be decoded at the moment.
	optional                // optional is like waiting, but the full copy may never be able to shrink, so no conversion waits for it.
	deferred                // deferred means that records with fewer shards come first.
)

// task is one attempt to convert a record.
type task struct {
	store.HeldRecord
	merging bool          // merging is the value of [erasure.Replica.Merging].
	former  wire.Target   // former is the previous owner of a merging record, or zero.
	ended   func(outcome) // ended is called once, on any goroutine.

	isOptional bool // isOptional turns the outcome waiting into optional.
	replica    erasure.Replica
	subject    coded.Subject
	census     *erasure.Census
	action     erasure.Action
}

// end reports the outcome of the task.
func (t *task) end(o outcome) {
	if o == waiting && t.isOptional {
		o = optional
	}
	t.ended(o)
}

// converter changes the forms of one backend's records.
type converter struct {
	c      *Coder
	b      *store.Backend
	pace   *pace.Task
	stalls *stalls
}

// convert takes a census of each record, and then converts the records in the order of [erasure.Census.Spare]. It defers the
// stubs whose spare count exceeds maxSpare.
func (v *converter) convert(ctx context.Context, tasks []*task, maxSpare int) {
	each(tasks, maxSurveys, func(t *task) {
		if o, acts := v.decide(ctx, t); !acts {
			t.census = nil
			t.end(o)
		}
	})
	tasks = slices.DeleteFunc(tasks, func(t *task) bool { return t.census == nil })
	slices.SortStableFunc(tasks, func(a, b *task) int { return cmp.Compare(a.census.Spare(), b.census.Spare()) })
	each(tasks, maxConversions, func(t *task) {
		if t.Entry.Shard.Form.IsStub() && t.census.Spare() > maxSpare {
			t.end(deferred)
			return
		}
		if v.stalls.of(t).isActive(time.Now()) {
			t.end(waiting)
			return
		}
		o, err := v.act(ctx, t)
		if err != nil {
			v.c.log.Debug("cannot convert a record yet", "backend", v.b.ID().Short(), "id", t.ID.Short(), "version", t.Entry.Version, "err", err)
			if o = waiting; foci.KindOf(err) == foci.Corrupt && !t.Entry.Shard.IsFull() {
				o = lost
			}
		}
		t.end(o)
	})
}

func each(tasks []*task, limit int, f func(*task)) {
	var eg errgroup.Group
	eg.SetLimit(limit)
	for _, t := range tasks {
		eg.Go(func() error { f(t); return nil })
	}
	_ = eg.Wait() // f returns no errors
}

// decide takes the census of a task's record and chooses the action. If there is nothing to do at the moment, acts is false.
func (v *converter) decide(ctx context.Context, t *task) (o outcome, acts bool) {
	l := v.c.host.Layout()
	lb := l.Backend(v.b.ID())
	held, err := v.b.Inspect(&wire.Inspect{ID: t.ID, Version: t.Entry.Version})
	if err != nil || lb == nil || ctx.Err() != nil {
		return waiting, false
	}
	t.Entry.Shard, t.Entry.Length = held.Shard, held.Shard.Length(t.Entry.Size)
	t.replica = erasure.Replica{Group: lb.Group, Entry: t.Entry, Merging: t.merging}
	if !held.Held || !l.Needs(lb, t.ID.Prefix()) || !t.replica.HasWork(l.SchemeOf(t.Bucket)) {
		return done, false
	}
	isGarbage, isUndecided := v.classify(t, &held)
	t.isOptional = held.Shard.IsFull() && (isUndecided || held.Damaged)
	switch {
	case isGarbage:
		return done, false
	case held.Shard.IsFull() && held.Damaged, v.stalls.of(t).isActive(time.Now()): // A damaged copy waits for its repair.
		return waiting, false
	}
	t.subject = v.c.subjectOf(t.Bucket, t.ID, &t.Entry)
	if former := l.Backend(t.former.Backend); former != nil && v.c.host.Peer().Paths().IsUp(former.Node) {
		t.subject.Former = t.former
		t.subject.Down = slices.DeleteFunc(t.subject.Down, func(g foci.Group) bool { return g == lb.Group })
	} else if t.merging { // A merging backend does not respond, not even to itself.
		t.subject.Down = append(t.subject.Down, lb.Group)
	}
	if held.Shard.IsFull() && len(t.subject.Down) > 0 { // Shrinking needs a report from every group.
		return waiting, false
	}
	if t.census, err = v.c.survey(ctx, t.Bucket, t.subject, held.Shard.IsFull()); err != nil {
		return waiting, false
	}
	switch t.action = t.replica.Decide(t.census); {
	case t.action == erasure.Keep:
		return done, false
	case t.action == erasure.Ignore:
		return ignored, false
	case t.action == erasure.Wait && !held.Shard.IsFull() && t.census.Spare() < 0:
		return lost, false
	}
	return waiting, t.action != erasure.Wait
}

// classify reports whether a replaced record is garbage that needs no conversion, or whether the backend cannot tell yet. A full copy
// shrinks only when all groups have the record, and repair copies no replaced record unless it is a noncurrent version.
func (v *converter) classify(t *task, held *wire.Inspected) (isGarbage, isUndecided bool) {
	switch {
	case !held.Replaced:
		return false, false
	case t.Entry.Op == record.OpChunk:
		return true, false
	case !held.Shard.IsFull(): // A reader of the object's history may need the shard.
		return false, false
	case !t.Entry.Op.IsVersioned():
		return true, false
	}
	need, _, err := v.b.NeedOf(t.ID, t.Entry.Version)
	return err == nil && need < store.NeedUndecided, err == nil && need == store.NeedUndecided
}

// act carries out a task's action.
func (v *converter) act(ctx context.Context, t *task) (outcome, error) {
	switch t.action {
	case erasure.Shrink:
		err := v.shrink(ctx, t)
		if err != nil {
			v.chargeFailure(ctx, t)
		}
		return done, err
	case erasure.Abandon:
		rec, err := v.b.Forms().Read(t.ID, t.Entry.Version)
		if err == nil && rec.Shard.Form == record.FormMissing {
			err = v.store(ctx, t, rec.Stub(record.FormUnwritten))
		}
		return ignored, err
	case erasure.Ignore:
		return ignored, nil
	}
	rec, bodies, err := v.c.read(ctx, t.Bucket, coded.Take(t.subject, t.replica.Group, t.action, t.census))
	if err != nil {
		v.chargeFailure(ctx, t)
	}
	if errors.Is(err, erasure.ErrUndecodable) {
		if t.action = t.replica.GiveUp(t.census); t.action != erasure.Wait {
			return v.act(ctx, t)
		}
	}
	if err != nil {
		return waiting, err
	}
	err = v.pace.Do(ctx, func() (int64, error) { return 0, v.store(ctx, t, rec) })
	bodies.Release()
	if err != nil {
		v.chargeFailure(ctx, t)
		return waiting, err
	}
	if t.Entry.Shard.Form.IsStub() {
		v.c.rebuilt.Add(1)
	} else {
		v.c.expanded.Add(1)
	}
	return done, v.pace.Charge(ctx, int64(rec.Size))
}

// chargeFailure charges the rate limit for a failed attempt, which may have read as much as a successful attempt.
func (v *converter) chargeFailure(ctx context.Context, t *task) {
	_ = v.pace.Charge(ctx, int64(t.Entry.Size)) // The caller returns the attempt's own error.
}

// shrink replaces a full copy by its shard. If another replica's shard is wrong, it sends that replica the full copy instead.
func (v *converter) shrink(ctx context.Context, t *task) error {
	full, err := v.b.Forms().Read(t.ID, t.Entry.Version)
	if err == nil {
		err = full.Check()
	}
	if err != nil || !full.Shard.IsFull() {
		return err
	}
	shard, wrong := t.replica.Shrink(full, t.census)
	if len(wrong) > 0 && v.c.host.Layout().IsLocked(t.Bucket) && !t.census.Outnumbers(wrong) {
		v.c.log.Warn("a full copy of a locked bucket contradicts the shards of other replicas", "groups", wrong, "object", full.Name, "version", full.Version)
		return erasure.ErrUndecodable
	}
	for _, g := range wrong {
		err = v.c.replaceShard(ctx, t.census.Epoch, g, full, requestTimeout)
		err = cmp.Or(err, error(erasure.ErrUndecodable))
	}
	if err == nil {
		err = v.pace.Do(ctx, func() (int64, error) { return 0, v.store(ctx, t, shard) })
	}
	if err != nil {
		return err
	}
	v.c.shrunk.Add(1)
	return v.pace.Charge(ctx, int64(shard.Length))
}

// store replaces the form of a task's record, and returns when the new form is durable. The write has the epoch of
// the census, so it fails if the bucket's coding or the record's owners have changed since.
func (v *converter) store(ctx context.Context, t *task, rec record.Record) error {
	if err := cmp.Or(ctx.Err(), rec.Check()); err != nil {
		return err
	}
	stored := make(chan error, 1)
	v.b.Put(&wire.Store{
		Target: wire.Target{Epoch: t.census.Epoch, Group: t.replica.Group}, Record: rec, Checked: true,
		Repair: true, Reform: true, From: t.Entry.Shard,
	}, func(_ bool, err error) { stored <- err })
	err := <-stored
	switch stall := v.stalls.of(t); {
	case err == nil:
		stall.stored()
	case foci.KindOf(err) == foci.ReadOnly && stall.refused(time.Now()):
		v.c.log.Warn("the conversion of erasure-coded records pauses until the backend accepts writes", "backend", v.b.ID().Short(), "err", err)
	}
	return err
}

// subjectOf describes a record for the machines of package coded.
func (c *Coder) subjectOf(bucket string, id foci.ID, e *record.Entry) coded.Subject {
	return coded.Subject{ID: id, Version: e.Version, Size: e.Size, Hash: e.Hash, Down: c.host.Peer().Down(bucket, id)}
}

// survey takes a census in the recovery traffic class.
func (c *Coder) survey(ctx context.Context, bucket string, s coded.Subject, sums bool) (*erasure.Census, error) {
	p := c.host.Peer()
	cfg, err := p.Config(bucket, s.ID, foci.Quorum, p.Now()+requestTimeout)
	if err != nil {
		return nil, err
	}
	m := coded.NewSurvey(cfg, s, sums)
	p.RunAndWait(ctx, m, peer.Op{ID: s.ID, Bucket: bucket, Class: foci.Recovery, Deadline: cfg.Deadline})
	return m.Result(), ctx.Err()
}

// read gets a shard or a full copy in the recovery traffic class. Unless it fails, the caller must release the bodies when it has used the record.
func (c *Coder) read(ctx context.Context, bucket string, w coded.Want) (rec record.Record, bodies *peer.Bodies, err error) {
	p, bodies := c.host.Peer(), new(peer.Bodies)
	bodies.Hold()
	op := peer.Op{ID: w.ID, Bucket: bucket, Class: foci.Recovery, Deadline: p.Now() + requestTimeout, Bodies: bodies}
	err = p.ReadCoded(ctx, bucket, w, op, func(r *coded.Read) (err error) {
		c.repairWrongShards(ctx, r)
		rec, err = r.Record()
		return err
	})
	if err != nil {
		bodies.Release()
	}
	return rec, bodies, err
}
