// Package bucketusage adds up the counters that backends keep for each bucket.
//
// Every group of a bucket counts every record with its full size, so the usage of a bucket is the sum over the backends
// of one group. A group is exact if all of its owners have responded and none of them is receiving a token range. If no
// group is exact, the result is extrapolated from every backend, in any group, whose token ranges are complete.
// Extrapolation works because object IDs are hashes, which spread evenly over the ring. A range is then covered as soon
// as any of its owners responds. If some range remains uncovered, the estimate also uses the backends that are still
// receiving ranges. Their data is incomplete, so the estimate is then too low.
//
// [Measure] uses the same requests to estimate the free space of a bucket's groups, and [TakeInventory] uses
// them to find a bucket's real size on the disks and the number of failures that it survives.
//
// These functions start one goroutine for each backend, and cancel or await them before they return.
package bucketusage

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Request describes one round of requests.
type Request struct {
	Layout  *layout.Snapshot
	Buckets []string   // at most [wire.MaxBuckets] names; empty selects all buckets
	Group   foci.Group // if not 0, only this group is asked
	Call    Call
	// IsDown reports the nodes that are unlikely to respond. [Collect] does not wait for them if it has an estimate. It may be nil.
	IsDown func(foci.NodeID) bool

	// These fields are set by [CollectPrefixes]. The requests then name the prefixes, and the Buckets field only
	// selects which groups are asked.
	mode     wire.UsageMode
	prefixes []string
}

// Call sends a request to a backend. It must return when its context ends, and must have a timeout.
type Call func(context.Context, *wire.Usage) (codec.Message, error)

// Sum is the usage of one bucket.
type Sum struct {
	record.Usage
	Exact bool // Exact reports that all owners of one group responded, and none is receiving a range.
}

// Round holds the responses to one round of requests.
type Round struct {
	layout  *layout.Snapshot
	replies map[foci.BackendID]map[string]wire.BucketUsage
	groups  map[foci.Group]*groupSum
	err     error // the most useful error of a backend
}

// groupSum is the sum over the backends of one group that have responded so far.
type groupSum struct {
	buckets map[string]record.Usage
	missing int     // backends that the sum lacks
	moving  bool    // a token range of the group is moving
	covered float64 // fraction of the ring that the sum covers
}

func (g *groupSum) exact() bool { return g != nil && g.missing == 0 && !g.moving }

// counters holds all pages of one backend's response.
type counters struct {
	buckets map[string]wire.BucketUsage
	disk    wire.DiskSpace
	damaged bool
}

type response struct {
	backend *layout.Backend
	counters
	err error
}

// Collect asks the backends for their counters. It returns as soon as each bucket has an exact group,
// or else when no further response is likely to improve the estimate.
func Collect(ctx context.Context, q Request) *Round {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l, sets := q.Layout, q.groupSets()
	r := &Round{layout: l, replies: map[foci.BackendID]map[string]wire.BucketUsage{}, groups: map[foci.Group]*groupSum{}}
	var complete, receiving []*layout.Backend
	for i := range l.Backends {
		b := &l.Backends[i]
		if q.Group != 0 && b.Group != q.Group || !slices.ContainsFunc(sets, func(s []foci.Group) bool { return slices.Contains(s, b.Group) }) {
			continue
		}
		if len(b.Points) == 0 && l.MoveTo(b.ID) != nil || l.IsUnused(b) { // Other backends have all of the ranges.
			continue
		}
		if r.groups[b.Group] == nil {
			r.groups[b.Group] = &groupSum{buckets: map[string]record.Usage{}}
		}
		r.groups[b.Group].missing++
		if l.MoveTo(b.ID) != nil { // The target of a move has received an unknown part of its data.
			r.groups[b.Group].moving = true
			receiving = append(receiving, b)
		} else {
			complete = append(complete, b)
		}
	}
	responses := make(chan response, len(l.Backends))
	open, awaited := 0, map[foci.BackendID]bool{}
	gather := func(backends []*layout.Backend) {
		for _, b := range backends {
			open++
			if q.IsDown == nil || !q.IsDown(b.Node) {
				awaited[b.ID] = true
			}
			go func() { responses <- q.ask(ctx, b, false) }()
		}
		for ; len(awaited) > 0 && !r.exact(sets); open-- {
			a := <-responses
			delete(awaited, a.backend.ID)
			r.add(a)
		}
	}
	gather(complete)
	if q.Group != 0 || r.covers(sets) {
		return r
	}
	gather(receiving) // After the loss of a machine, every remaining backend can be receiving.
	for ; open > 0 && !r.covers(sets); open-- {
		r.add(<-responses)
	}
	return r
}

// covers reports whether, in each set of groups, every token range has an owner that has responded.
func (r *Round) covers(sets [][]foci.Group) bool {
	coverage := func(b foci.BackendID) ring.Coverage {
		if r.replies[b] == nil {
			return ring.Absent
		}
		return ring.Complete
	}
	return !slices.ContainsFunc(sets, func(set []foci.Group) bool { return !r.layout.Quorum(set, 1).Reached(coverage) })
}

// groupSets returns the distinct sets of groups that store the requested buckets.
func (q *Request) groupSets() (sets [][]foci.Group) {
	add := func(groups []foci.Group) {
		if !slices.ContainsFunc(sets, func(s []foci.Group) bool { return slices.Equal(s, groups) }) {
			sets = append(sets, groups)
		}
	}
	for _, name := range q.Buckets {
		add(countingGroups(q.Layout, name))
	}
	if len(q.Buckets) == 0 {
		add(countingGroups(q.Layout, ""))
		for name := range q.Layout.Buckets {
			add(countingGroups(q.Layout, name))
		}
	}
	return sets
}

// countingGroups returns a bucket's groups, except a group that has just joined and may lack the latest writes.
func countingGroups(l *layout.Snapshot, bucket string) []foci.Group {
	if r := l.RegroupOf(bucket); r != nil {
		if _, joined := r.Stepped(); joined {
			return r.Previous
		}
	}
	return l.GroupsOf(bucket)
}

// ask reads all pages of one backend's counters.
func (q *Request) ask(ctx context.Context, b *layout.Backend, forms bool) response {
	buckets := map[string]wire.BucketUsage{}
	for after := ""; ; {
		request := &wire.Usage{Target: wire.Target{Epoch: q.Layout.Epoch, Group: b.Group, Backend: b.ID}, Buckets: q.Buckets, After: after, Forms: forms}
		if q.mode != wire.UsageOfBuckets {
			request.Mode, request.Buckets = q.mode, q.prefixes
		}
		m, err := q.Call(ctx, request)
		if err != nil {
			return response{backend: b, err: err}
		}
		reply, ok := m.(*wire.UsageReply)
		if !ok || reply.Next != "" && reply.Next <= after {
			return response{backend: b, err: foci.Errorf(foci.Protocol, "backend %s returned an invalid page of usage counters", b.ID.Short())}
		}
		for _, u := range reply.Buckets {
			buckets[u.Bucket] = u
		}
		if after = reply.Next; after == "" {
			return response{backend: b, counters: counters{buckets, reply.Disk, reply.Damaged}}
		}
	}
}

// moreUseful returns second if first is nil or if second is StaleLayout or Denied. Otherwise it returns first.
func moreUseful(first, second error) error {
	if k := foci.KindOf(second); first == nil || k == foci.StaleLayout || k == foci.Denied {
		return second
	}
	return first
}

func (r *Round) add(a response) {
	if a.err != nil {
		r.err = moreUseful(r.err, a.err)
		return
	}
	g := r.groups[a.backend.Group]
	r.replies[a.backend.ID] = a.buckets
	g.missing--
	g.covered++
	for _, left := range r.layout.Left(a.backend) {
		g.covered -= (float64(left.Last-left.First) + 1) / math.MaxUint64
	}
	for name, u := range a.buckets {
		g.buckets[name] = g.buckets[name].Plus(u.Usage)
	}
}

// exact reports whether each set of groups has a group whose sum is exact; see the package comment.
func (r *Round) exact(sets [][]foci.Group) bool {
	return !slices.ContainsFunc(sets, func(set []foci.Group) bool {
		return !slices.ContainsFunc(set, func(g foci.Group) bool { return r.groups[g].exact() })
	})
}

// Err returns the error of a backend that failed, or nil. It prefers StaleLayout and Denied.
func (r *Round) Err() error { return r.err }

// minCovered is the smallest fraction of the ring from which a sum is extrapolated.
const minCovered = 1e-6

// Of returns the usage of a requested bucket. It fails with Denied, or with NoQuorum if no backend of
// the bucket has responded.
func (r *Round) Of(bucket string) (Sum, error) {
	var total record.Usage
	var covered float64
	for _, group := range countingGroups(r.layout, bucket) {
		switch g := r.groups[group]; {
		case g.exact():
			return Sum{g.buckets[bucket], true}, nil
		case g != nil:
			total, covered = total.Plus(g.buckets[bucket]), covered+g.covered
		}
	}
	if covered < minCovered {
		return Sum{}, noCounters(r.err)
	}
	return Sum{Usage: total.Scaled(1 / covered)}, nil
}

// noCounters returns the error for a bucket when none of its backends has responded.
func noCounters(cause error) error {
	if foci.KindOf(cause) == foci.Denied {
		return cause
	}
	return &foci.Error{
		Kind: foci.NoQuorum, Msg: "no backend reported its counters", Fix: "run foci node ls to see which nodes are down or not upgraded",
		Err: cmp.Or(cause, error(foci.Errorf(foci.Busy, "all backends are receiving token ranges"))),
	}
}

// Part returns one backend's counters of a bucket, or false if the backend has not responded.
func (r *Round) Part(b foci.BackendID, bucket string) (record.Usage, bool) {
	buckets, ok := r.replies[b]
	return buckets[bucket].Usage, ok
}

// Names returns the sorted names of the buckets for which some backend has reported counters.
func (r *Round) Names() (names []string) {
	for _, g := range r.groups {
		names = slices.AppendSeq(names, maps.Keys(g.buckets))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// CheckSelection fails unless the bucket names can all be sent in one request for counters.
func CheckSelection(buckets []string) error {
	if len(buckets) > wire.MaxBuckets {
		return foci.Errorf(foci.Invalid, "%d buckets are selected, want at most %d: select none to get all buckets", len(buckets), wire.MaxBuckets)
	}
	for _, name := range buckets {
		if err := foci.ValidateBucket(name); err != nil {
			return err
		}
	}
	return nil
}
