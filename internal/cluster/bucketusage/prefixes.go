package bucketusage

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/quota"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// CollectPrefixes returns the buckets of at most [wire.MaxBuckets] prefixes that have quotas. It ignores q.Buckets. It
// fails with StaleLayout if any backend has a newer layout, and it fails like [Round.Of] if no default group responds.
func CollectPrefixes(ctx context.Context, q Request, prefixes []string) (map[string]quota.Buckets, error) {
	q.mode, q.prefixes, q.Buckets = wire.UsageOfMarkers, outermost(prefixes), []string{""}
	var marked *Round
	var asking sync.WaitGroup
	ofMarkers := q
	asking.Go(func() { marked = Collect(ctx, ofMarkers) })
	q.mode, q.Buckets = wire.UsageOfPrefixes, []string{"", layout.DefaultBucket}
	for name := range q.Layout.Buckets {
		if at, found := slices.BinarySearch(q.prefixes, name); found || at > 0 && strings.HasPrefix(name, q.prefixes[at-1]) {
			q.Buckets = append(q.Buckets, name)
		}
	}
	counted := Collect(ctx, q)
	asking.Wait()
	if err := moreUseful(counted.err, marked.err); foci.KindOf(err) == foci.StaleLayout {
		return nil, err
	}
	_, countErr := counted.Of(layout.DefaultBucket)
	_, markErr := marked.Of("")
	if err := cmp.Or(countErr, markErr); err != nil {
		return nil, err
	}
	all := make(map[string]quota.Buckets, len(prefixes))
	for _, prefix := range prefixes {
		all[prefix] = quota.Buckets{}
	}
	for _, name := range slices.Concat(q.Buckets, counted.Names(), marked.Names()) {
		sum, err := counted.Of(name)
		hasEntry := q.Layout.IsCreated(name) || q.Layout.Buckets[name].Removed
		exists := q.Layout.IsCreated(name) || sum.Objects+sum.Versions > 0 || marked.hasMarker(name)
		for _, prefix := range q.Layout.PrefixQuotas.Matching(name) {
			if buckets := all[prefix]; buckets != nil {
				buckets[name] = quota.Bucket{Usage: sum.Usage, Exists: exists, HasEntry: hasEntry, IsEstimated: !sum.Exact, IsUnknown: err != nil}
			}
		}
	}
	return all, nil
}

// WrittenPrefixes polls every node that has a backend for the prefixes with recent writes. The result isComplete reports that all of
// these nodes have responded.
func WrittenPrefixes(ctx context.Context, q Request) (written map[string]bool, isComplete bool) {
	q.mode = wire.UsageWritten
	responses, isListed, asked := make(chan response, len(q.Layout.Nodes)), map[foci.NodeID]bool{}, 0
	written, isComplete = map[string]bool{}, true
	for i := range q.Layout.Backends {
		b := &q.Layout.Backends[i]
		switch {
		case isListed[b.Node]:
		case q.IsDown(b.Node):
			isComplete = false
		default:
			asked++
			go func() { responses <- q.ask(ctx, b, false) }()
		}
		isListed[b.Node] = true
	}
	for range asked {
		r := <-responses
		isComplete = isComplete && r.err == nil
		for prefix := range r.buckets {
			written[prefix] = true
		}
	}
	return written, isComplete
}

// outermost sorts the prefixes, and leaves out each prefix that begins with another prefix.
func outermost(prefixes []string) (kept []string) {
	for _, p := range slices.Sorted(slices.Values(prefixes)) {
		if len(kept) == 0 || !strings.HasPrefix(p, kept[len(kept)-1]) {
			kept = append(kept, p)
		}
	}
	return kept
}

// hasMarker reports whether an exact group has reported a bucket's marker. If no group is exact, a report of the marker
// from any group is enough.
func (r *Round) hasMarker(bucket string) (has bool) {
	for _, g := range r.groups {
		if g.exact() {
			return g.buckets[bucket].Objects > 0
		}
		has = has || g.buckets[bucket].Objects > 0
	}
	return has
}
