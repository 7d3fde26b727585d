package coder

import (
	"bytes"
	"cmp"
	"context"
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
	maxCensuses    = 32 // maxCensuses limits the concurrent censuses of one backend.
	anySpare       = math.MaxInt
	// minHedge is the shortest time after which a read asks a further replica. A source that is merely busy must not cause more reads.
	minHedge = time.Second

	// These limits apply to the records whose censuses are taken together. A census must be recent when its record is converted.
	maxCensusRecords = 1024
	maxCensusBytes   = 256 << 20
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
	merging   bool          // merging is the value of [erasure.Replica.Merging].
	former    wire.Target   // former is the previous owner of a merging record, or zero.
	mayRecode bool          // mayRecode reports that the task belongs to a recoder, which limits the space of the full copies.
	ended     func(outcome) // ended is called once, on any goroutine.

	isOptional bool // isOptional makes the task report the outcome optional instead of waiting.
	isBlocked  bool // isBlocked reports that a full or unavailable disk has blocked the attempt.
	replica    erasure.Replica
	subject    coded.Subject
	census     *erasure.Census
	action     erasure.Action
	result     *record.Record // result is the new form, from its computation until it is stored.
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
	c       *Coder
	b       *store.Backend
	pace    *pace.Task // pace schedules the writes, and has the rate limit.
	reading *pace.Task // reading schedules the local reads.
	stalls  *stalls
}

// convert takes a census of each record, and then converts the records in the order of [erasure.Census.Spare]. Records
// with the same count keep their order. convert defers the stubs whose spare count exceeds maxSpare.
func (v *converter) convert(ctx context.Context, tasks []*task, maxSpare int) {
	each(tasks, maxCensuses, func(t *task) {
		o, acts := v.decide(ctx, t)
		if acts && t.Entry.Shard.Form.IsStub() && t.census.Spare() > maxSpare {
			o, acts = deferred, false
		}
		if !acts {
			t.end(o)
			t.census = nil
		}
	})
	tasks = slices.DeleteFunc(slices.Clone(tasks), func(t *task) bool { return t.census == nil })
	slices.SortStableFunc(tasks, func(a, b *task) int { return cmp.Compare(a.census.Spare(), b.census.Spare()) })
	var recodes, others []*task
	for _, t := range tasks {
		if t.action == erasure.Recode {
			recodes = append(recodes, t)
		} else {
			others = append(others, t)
		}
	}
	v.carryOut(ctx, others)
	v.recodeAll(ctx, recodes)
}

// nextCensus returns the first tasks of the list, up to the limits for censuses that are taken together.
func nextCensus(tasks []*task) []*task {
	var bytes uint64
	for i, t := range tasks {
		if i == maxCensusRecords || bytes >= maxCensusBytes {
			return tasks[:i]
		}
		bytes += t.Entry.StoredSize()
	}
	return tasks
}

func each(tasks []*task, limit int, f func(*task)) {
	var eg errgroup.Group
	eg.SetLimit(limit)
	for _, t := range tasks {
		eg.Go(func() error { f(t); return nil })
	}
	_ = eg.Wait() // f returns no errors
}

// decide takes the census of a task's record and chooses the action. If there is nothing to do at the moment, the
// result named acts is false.
func (v *converter) decide(ctx context.Context, t *task) (o outcome, acts bool) {
	l := v.c.host.Layout()
	lb := l.Backend(v.b.ID())
	held, err := v.b.Inspect(&wire.Inspect{ID: t.ID, Version: t.Entry.Version})
	if err != nil || lb == nil || ctx.Err() != nil {
		return waiting, false
	}
	t.Entry.Shard, t.Entry.Length = held.Shard, held.Shard.Length(t.Entry.StoredSize())
	t.replica = erasure.Replica{Group: lb.Group, Entry: t.Entry, Merging: t.merging}
	for _, g := range l.GroupsOf(t.Bucket) {
		if g != lb.Group && l.Merging(g, t.ID.Prefix()) {
			t.replica.OtherMerges++
		}
	}
	if !held.Held || !l.Needs(lb, t.ID.Prefix()) || !t.replica.HasWork(l.SchemeOf(t.Bucket)) {
		return done, false
	}
	isGarbage, isUndecided := v.classify(t, &held)
	t.isOptional = held.Shard.IsFull() && (isUndecided || held.Damaged)
	switch {
	case isGarbage, !t.mayRecode && !t.merging && l.SchemeOf(t.Bucket).IsOutdated(held.Shard):
		return done, false
	case held.Damaged && (held.Shard.IsFull() || t.mayRecode): // The record waits for its repair.
		return waiting, false
	case v.stalls.of(t).isActive(time.Now()):
		t.isBlocked = true
		return waiting, false
	}
	t.subject = v.c.subjectOf(t.Bucket, t.ID, &t.Entry)
	if former := l.Backend(t.former.Backend); former != nil && v.c.host.Peer().Paths().IsUp(former.Node) {
		t.subject.Former = t.former
		t.subject.Down = slices.DeleteFunc(t.subject.Down, func(g foci.Group) bool { return g == lb.Group })
	} else if t.merging { // A merging backend does not respond, not even to itself.
		t.subject.Down = append(t.subject.Down, lb.Group)
	}
	if held.Shard.IsFull() && !t.replica.MayShrinkWithout(l.SchemeOf(t.Bucket), t.subject.Down) {
		return waiting, false
	}
	if t.census, err = v.c.takeCensus(ctx, t.Bucket, t.subject, held.Shard.IsFull()); err != nil {
		return waiting, false
	}
	t.isBlocked = !t.census.IsComplete()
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

// classify reports whether a replaced record is garbage that needs no conversion, or whether the backend cannot tell
// yet. A full copy shrinks only when all groups have the record, and repair copies a replaced record only if the record
// is a noncurrent version.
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

// subjectOf describes a record for the machines of package coded.
func (c *Coder) subjectOf(bucket string, id foci.ID, e *record.Entry) coded.Subject {
	return coded.Subject{ID: id, Version: e.Version, Size: e.StoredSize(), Hash: e.Hash, Down: c.host.Peer().Down(bucket, id)}
}

// takeCensus runs in the recovery traffic class.
func (c *Coder) takeCensus(ctx context.Context, bucket string, s coded.Subject, sums bool) (*erasure.Census, error) {
	p := c.host.Peer()
	cfg, err := p.Config(bucket, s.ID, foci.Quorum, p.Now()+requestTimeout)
	if err != nil {
		return nil, err
	}
	m := coded.NewCensus(cfg, s, sums)
	p.RunAndWait(ctx, m, peer.Op{ID: s.ID, Bucket: bucket, Class: foci.Recovery, Deadline: cfg.Deadline})
	return m.Result(), ctx.Err()
}

// read gets a shard or a full copy in the recovery traffic class.
func (c *Coder) read(ctx context.Context, bucket string, w coded.Want) (*record.Record, error) {
	p := c.host.Peer()
	cfg, err := p.Config(bucket, w.ID, foci.Quorum, p.Now()+requestTimeout)
	if err != nil {
		return nil, err
	}
	cfg.Hedge = max(cfg.Hedge, minHedge)
	bodies := new(peer.Bodies)
	bodies.Hold()
	defer bodies.Release()
	op := peer.Op{ID: w.ID, Bucket: bucket, Class: foci.Recovery, Deadline: cfg.Deadline, Bodies: bodies}
	var rec record.Record
	err = p.RunCoded(ctx, cfg, w, op, func(r *coded.Read) (err error) {
		c.repairWrongShards(ctx, r)
		rec, err = r.Record()
		return err
	})
	if err != nil {
		return nil, err
	}
	rec.Payload = bytes.Clone(rec.Payload) // The payload may be part of a body.
	return &rec, nil
}
