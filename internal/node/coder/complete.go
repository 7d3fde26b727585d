package coder

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
)

// Complete rebuilds the shards that a backend lacks after it has pulled its records. If a move is given, Complete covers the
// move's token ranges, and also checks the shards that the move has copied. Otherwise it covers the buckets whose groups are changing.
//
// Records with fewer shards are rebuilt first. Each sweep notes the lowest number of spare shards among the records
// that it defers, and the next sweep handles the records with that number. Memory therefore does not grow with the
// number of records.
//
// Complete fails with Corrupt if a needed record cannot be decoded, and with Busy if it must be called again for another reason.
func (c *Coder) Complete(ctx context.Context, l *layout.Snapshot, b *store.Backend, m *layout.Move) error {
	if !b.Forms().HasShards() {
		return nil
	}
	c.mu.Lock()
	p := completion{converter: c.newConverter(b), layout: l, move: m}
	c.mu.Unlock()
	p.reading.SetPriority(pace.Restore)
	if m != nil {
		p.fragments = l.Fragments(m)
	}
	if err := p.pass(ctx, 0, m != nil); err != nil {
		return err
	}
	unchecked := p.counts[waiting] + p.counts[lost]
	for p.counts[deferred] > 0 {
		if err := p.pass(ctx, p.leastDeferred, false); err != nil {
			return err
		}
	}
	switch {
	case p.counts[lost] > 0:
		return &foci.Error{
			Kind: foci.Corrupt, Msg: fmt.Sprintf("%d erasure-coded records cannot be rebuilt, because too few of their shards are available", p.counts[lost]),
			Fix: "start the nodes that are down; foci bucket check lists the affected objects",
		}
	case unchecked+p.counts[waiting] > 0:
		return foci.Errorf(foci.Busy, "%d erasure-coded records are not rebuilt yet", max(unchecked, p.counts[waiting]))
	}
	return nil
}

// completion is one call of [Coder.Complete].
type completion struct {
	converter
	layout    *layout.Snapshot
	move      *layout.Move
	fragments []ring.Fragment

	mu            sync.Mutex // mu guards the results of the current pass.
	counts        [deferred + 1]int
	leastDeferred int // leastDeferred is the lowest spare count of a deferred record.
}

// pass handles the stubs whose spare count is at most maxSpare. If checksShards is true, it also handles the shards.
func (p *completion) pass(ctx context.Context, maxSpare int, checksShards bool) error {
	clear(p.counts[:])
	p.leastDeferred = anySpare
	sweep := p.b.Forms().Sweep(store.SweepOptions{MaxHeld: maxSwept, Want: func(r *store.HeldRecord) bool {
		return (r.Entry.Shard.Form.IsStub() || checksShards && !r.Entry.Shard.IsFull()) && p.covers(r)
	}})
	var tasks []*task
	for !sweep.IsDone() {
		page, _, err := step(ctx, p.reading, sweep)
		if err != nil {
			return err
		}
		for _, r := range page {
			if t := p.taskFor(r); r.Bucket != "" {
				tasks = append(tasks, t)
			} else { // The scrub replaces a record whose header is unreadable.
				t.ended(waiting)
			}
		}
		for len(tasks) > 0 && (sweep.IsDone() || len(nextCensus(tasks)) < len(tasks)) {
			batch := nextCensus(tasks)
			tasks = tasks[len(batch):]
			p.convert(ctx, batch, maxSpare)
		}
	}
	return context.Cause(ctx)
}

// covers reports whether a record is within the move or the change of groups. A record whose bucket is unknown counts
// as within a change of groups.
func (p *completion) covers(r *store.HeldRecord) bool {
	if p.move == nil {
		change, lb := p.layout.Regroup, p.layout.Backend(p.b.ID())
		if change != nil && lb != nil && r.Entry.Shard == p.layout.SchemeOf(change.Bucket).ShardOf(lb.Group) {
			return false // A group that has no shard position in the code holds such a stub for every record.
		}
		return r.Bucket == "" || p.layout.RegroupOf(r.Bucket) != nil
	}
	return p.fragmentOf(r.ID) >= 0
}

// fragmentOf returns the index of the move's fragment that contains id, or -1.
func (p *completion) fragmentOf(id foci.ID) int {
	return slices.IndexFunc(p.fragments, func(f ring.Fragment) bool {
		return slices.ContainsFunc(f.TokenRanges, func(a ring.TokenRange) bool { return a.First <= id.Prefix() && id.Prefix() <= a.Last })
	})
}

// taskFor returns the task for a record that the completion covers.
func (p *completion) taskFor(r store.HeldRecord) *task {
	t := &task{HeldRecord: r, merging: p.move != nil}
	t.ended = func(o outcome) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.counts[o]++; o == deferred {
			p.leastDeferred = min(p.leastDeferred, t.census.Spare())
		}
	}
	if p.move == nil {
		return t
	}
	for _, o := range p.fragments[p.fragmentOf(r.ID)].Owners {
		if o.Group == p.move.Group {
			t.former = wire.Target{Group: o.Group, Backend: o.Backend}
		}
	}
	return t
}
