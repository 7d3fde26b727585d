package listing_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/listing"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const deadline = time.Minute

// backendID identifies backend i of the group with index g. Its node has the same ID.
func backendID(g, i int) foci.BackendID { return foci.BackendID{byte(g), byte(i), 1} }

// ruleOf returns a majority rule for groups whose backends have the given weights. Each backend owns one range, in the order of the weights.
func ruleOf(groups ...[]float64) *ring.Quorum {
	rule := &ring.Quorum{Need: len(groups)/2 + 1, Merging: map[foci.BackendID][]ring.TokenRange{}}
	var all []ring.Backend
	for g, weights := range groups {
		rule.Groups = append(rule.Groups, foci.Group(g+1))
		total, before := 0.0, 0.0
		for _, w := range weights {
			total += w
		}
		for i, w := range weights {
			b := ring.Backend{ID: backendID(g, i), Node: foci.NodeID(backendID(g, i)), Group: foci.Group(g + 1), Weight: 1}
			if w > 0 {
				b.Points = []uint64{uint64(before / total * (1 << 64))}
			}
			all, before = append(all, b), before+w
		}
	}
	var err error
	if rule.Ring, err = ring.New(all); err != nil {
		panic(err)
	}
	return rule
}

func newFetch(walk *listing.Walk, q *wire.List, rule *ring.Quorum, down ...foci.BackendID) *listing.Fetch {
	cfg := quorum.Config{Plan: quorum.Plan{Epoch: epoch, Groups: rule.Groups}, Hedge: time.Millisecond, Deadline: deadline}
	return walk.Fetch(*q, cfg, rule, func(n foci.NodeID) bool { return slices.Contains(down, foci.BackendID(n)) })
}

// fetch fetches a page. Time passes only while all open requests go to silent backends.
func (w *world) fetch(t fataler, walk *listing.Walk, q *wire.List, c *cost) error {
	f, now := newFetch(walk, q, w.rule, w.down...), time.Duration(0)
	requests, keys := map[foci.BackendID]int{}, map[foci.BackendID]int{}
	out := f.Start(now)
	for next := slices.Clone(out.Asks); !out.Done; {
		if len(next) == 0 {
			now = out.Wake
			out = f.Wake(now)
			next = slices.Clone(out.Asks)
			continue
		}
		round := next
		next, c.rounds, c.requests = nil, c.rounds+1, c.requests+len(round)
		for _, ask := range round {
			q := ask.Msg.(*wire.List)
			r := w.groups[q.Backend[0]][q.Backend[1]]
			if out.Done || r.silent || r.merging && q.Mode&wire.ListPartial == 0 {
				continue
			}
			a := quorum.Answer{Err: foci.Errorf(foci.NotReady, "the disk has failed")}
			if !r.dead {
				m := r.list(q)
				a, c.keys = quorum.Answer{Msg: m}, c.keys+len(m.Keys)
				keys[q.Backend] += len(m.Keys)
			}
			requests[q.Backend]++
			if q.Limit < 1 || q.Limit > wire.MaxListed || requests[q.Backend] > listing.MaxRounds || keys[q.Backend] > wire.MaxListed {
				t.Fatalf("request %d is %+v, and the backend has returned %d keys", requests[q.Backend], q, keys[q.Backend])
			}
			out = f.Answer(now, ask.RequestID, a)
			next = append(next, out.Asks...)
		}
	}
	w.waited += now
	again, err := f.Result()
	if again {
		return w.fetch(t, walk, q, c)
	}
	return err
}

// TestQuorumByRange lists three groups that each have three owners and an empty backend. Owner i has the same range in every group.
func TestQuorumByRange(t *testing.T) {
	type places [][2]int // A place is the index of a group and the index of a backend.
	for name, c := range map[string]struct {
		dead, silent    places
		merging, merged places // The layout has a merge of half of the backend's range. The half depends on the group.
		all, fails      bool
		wait            time.Duration
	}{
		"empty backends":              {dead: places{{0, 3}, {1, 3}}, silent: places{{2, 3}}, all: true},
		"no complete group":           {dead: places{{0, 0}, {1, 1}, {2, 2}}},
		"silence in every group":      {silent: places{{0, 0}, {1, 1}, {2, 2}}, wait: 100 * time.Millisecond},
		"one range has failed":        {dead: places{{0, 1}, {1, 1}}, silent: places{{0, 0}, {2, 1}}, fails: true},
		"one range is silent":         {dead: places{{0, 1}}, silent: places{{2, 1}}, fails: true, wait: deadline},
		"merges in two groups":        {merging: places{{0, 0}, {1, 0}}},
		"a merge and a failure":       {merging: places{{0, 0}}, dead: places{{1, 0}}, fails: true, wait: deadline},
		"the merge has ended":         {merged: places{{0, 0}}, dead: places{{1, 0}}},
		"level All lacks an owner":    {dead: places{{2, 2}}, all: true, fails: true},
		"level All waits for a merge": {merging: places{{1, 0}}, all: true, fails: true, wait: deadline},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(1, 1, 1, 1, 0)
			f.misses = true
			for i := range 300 {
				f.store(fmt.Sprint(i%200), i < 200)
			}
			for g, backends := range f.groups {
				for i, r := range backends {
					in := func(p places) bool { return slices.Contains(p, [2]int{g, i}) }
					r.dead, r.silent, r.merging = in(c.dead), in(c.silent), in(c.merging)
					if r.merging || in(c.merged) {
						const half = 1 << 64 / 6
						f.rule.Merging[backendID(g, i)] = []ring.TokenRange{{First: uint64(g) * half, Last: uint64(g+1)*half - 1}}
					}
				}
			}
			if c.all {
				f.rule.Need = 3
			}
			walk := listing.New(listing.Options{Removed: true})
			err := f.fetch(t, walk, walk.Next().Ask, new(cost))
			if c.fails != (err != nil) || c.fails && foci.KindOf(err) != foci.NoQuorum || f.waited != c.wait {
				t.Fatalf("the page ended after %v with %v", f.waited, err)
			}
			if !c.fails {
				f.list(t, listing.Options{})
			}
		})
	}
}

// TestUnacknowledgedRemove lists a key whose remove has reached only group 1, while group 2 has missed the put.
// A read from groups 2 and 3 still finds the object, so the listing must not pass over the key without a read.
func TestUnacknowledgedRemove(t *testing.T) {
	for _, third := range []string{"up", "dead", "silent", "known to be down"} {
		f := newFleet(1, 1)
		f.groups[0][0].hold("k", record.OpRemove, 2)
		r := f.groups[2][0]
		r.hold("k", record.OpPut, 1)
		r.dead, r.silent = third == "dead", third == "silent"
		if third == "known to be down" {
			r.silent, f.down = true, []foci.BackendID{backendID(2, 0)}
		}
		walk := listing.New(listing.Options{})
		err := f.fetch(t, walk, walk.Next().Ask, new(cost))
		if step := walk.Next(); err != nil || !slices.Equal(step.Read, []string{"k"}) || (f.waited > 0) != (third == "silent") {
			t.Errorf("group 3 is %s: the step after %v is %+v, %v", third, f.waited, step, err)
		}
	}
}

// TestTombstoneOfOldBuild checks that a key needs no read if some owners omit its tombstone and others return it.
func TestTombstoneOfOldBuild(t *testing.T) {
	f := newFleet(1, 1)
	f.groups[0][0].old = true
	f.store("k", false)
	walk := listing.New(listing.Options{})
	err := f.fetch(t, walk, walk.Next().Ask, new(cost))
	if step := walk.Next(); err != nil || !step.Done {
		t.Errorf("the step after the page is %+v, %v", step, err)
	}
}
