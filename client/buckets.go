package client

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Buckets yields, in order of name, the buckets for which [Session.BucketExists] is true. It omits
// the buckets that the client may not read, unless the layout lists them. If a token range has no
// quorum, the last pair that Buckets yields has a NoQuorum error.
func (s *Session) Buckets(ctx context.Context) iter.Seq2[Bucket, error] {
	return s.MatchingBuckets(ctx, []string{"*"}, "")
}

// MatchingBuckets is like [Session.Buckets], but reads only the buckets that match one of the patterns and
// sort after the given name. A pattern is a bucket's name, or a prefix followed by "*".
func (s *Session) MatchingBuckets(ctx context.Context, patterns []string, after string) iter.Seq2[Bucket, error] {
	return func(yield func(Bucket, error) bool) {
		startAfter := after[:min(len(after), foci.MaxBucketLen)]
		for left := disjointPatterns(patterns, startAfter); len(left) > 0; {
			page, used, err := s.nextBuckets(ctx, left, startAfter)
			var found []Bucket
			if err == nil {
				found, err = s.existing(ctx, s.client.layout.Load(), &page)
			}
			if err != nil {
				yield(Bucket{}, &foci.Error{Kind: foci.KindOf(err), Op: "list", Where: "buckets", Msg: err.Error(), Err: foci.Cause(err)})
				return
			}
			for _, b := range found {
				if !yield(b, nil) {
					return
				}
			}
			if page.next == "" {
				left = left[used:]
			}
			startAfter = max(startAfter, page.next)
		}
	}
}

// disjointPatterns sorts the patterns. It drops a pattern if another pattern already covers it, or if it can match no
// bucket after startAfter.
func disjointPatterns(patterns []string, startAfter string) (kept []string) {
	isInvalid := func(r rune) bool { return r < '-' || r > 'z' }
	for _, p := range slices.Compact(slices.Sorted(slices.Values(patterns))) { // "*" sorts before every valid character.
		stem, isPrefix := strings.CutSuffix(p, "*")
		last := ""
		if len(kept) > 0 {
			last = kept[len(kept)-1]
		}
		switch outer, ok := strings.CutSuffix(last, "*"); {
		case ok && strings.HasPrefix(p, outer):
		case isPrefix && (len(stem) > foci.MaxBucketLen || strings.ContainsFunc(stem, isInvalid) || stem+"\xff" < startAfter):
		case !isPrefix && (rights.ValidateUserBucket(p) != nil || p <= startAfter):
		case last != "" && last == stem:
			kept[len(kept)-1] = p
		default:
			kept = append(kept, p)
		}
	}
	return kept
}

// bucketPage holds the candidate bucket names in one range of names. Some of the candidates may not exist.
type bucketPage struct {
	names    []string
	next     string               // next is the last name of the range, or "" if the range is open-ended.
	reported map[string]bool      // reported has the buckets in which a backend has reported objects.
	created  map[string]time.Time // created has the time of each bucket's marker.
	legacy   map[string]time.Time // legacy has the buckets with a versioning setting of release 0.3.0.
	// hasLegacy reports that a backend has a record of such a setting. Most clusters have none, which saves a listing.
	hasLegacy bool
}

// bucketsAtOnce is the number of buckets that a listing of buckets examines concurrently.
const bucketsAtOnce = 16

// nextBuckets returns a page for the first elements of patterns, which are either one prefix or a run of exact names.
// It also returns the number of patterns that the page covers.
func (s *Session) nextBuckets(ctx context.Context, patterns []string, startAfter string) (page bucketPage, used int, err error) {
	for used < min(len(patterns), wire.MaxBuckets) && !strings.HasSuffix(patterns[used], "*") {
		used++
	}
	if used > 0 {
		page, err = s.namedBuckets(ctx, patterns[:used])
		return page, used, err
	}
	page, err = s.prefixedBuckets(ctx, strings.TrimSuffix(patterns[0], "*"), startAfter)
	return page, 1, err
}

// namedBuckets returns a page with the given names. It reads each bucket's own records, and lists nothing.
func (s *Session) namedBuckets(ctx context.Context, names []string) (bucketPage, error) {
	page := bucketPage{names: names, created: map[string]time.Time{}, legacy: map[string]time.Time{}}
	var mu sync.Mutex // mu guards the page's maps.
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(bucketsAtOnce)
	for _, name := range names {
		eg.Go(func() error {
			created, err := s.markerTime(ctx, name)
			if err != nil {
				return err
			}
			setting, err := s.Stat(ctx, reserved.Name(reserved.Versioning, name))
			mu.Lock()
			defer mu.Unlock()
			page.created[name] = created
			if k := foci.KindOf(err); k == foci.NotFound || k == foci.Denied {
				return nil
			}
			page.legacy[name] = time.Unix(0, setting.Version.Time)
			return err
		})
	}
	return page, eg.Wait()
}

// prefixedBuckets returns one page of the bucket names that have a prefix and sort after startAfter. The names come
// from the backends, from the markers, and from the layout, which lists all buckets with their own groups.
func (s *Session) prefixedBuckets(ctx context.Context, prefix, startAfter string) (bucketPage, error) {
	// Read the markers after the names. Otherwise the page could miss a bucket that gets its marker and then loses its
	// last object.
	page, err := s.reportedBuckets(ctx, prefix, startAfter)
	if err != nil {
		return page, err
	}
	err = s.addRecords(ctx, &page, reserved.Marker, prefix, startAfter, page.created)
	if err == nil && page.hasLegacy {
		page.legacy = map[string]time.Time{}
		err = s.addRecords(ctx, &page, reserved.Versioning, prefix, startAfter, page.legacy)
	}
	if err != nil && foci.KindOf(err) != foci.Denied { // A non-administrator uses the markers that the nodes have reported.
		return page, err
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(page.reported)), maps.Keys(s.client.layout.Load().Buckets))
	names = slices.AppendSeq(slices.AppendSeq(names, maps.Keys(page.created)), maps.Keys(page.legacy))
	names = slices.DeleteFunc(names, func(n string) bool {
		return n == layout.DefaultBucket || !strings.HasPrefix(n, prefix) || n <= startAfter || page.next != "" && n > page.next
	})
	slices.Sort(names)
	page.names = slices.Compact(names)
	return page, nil
}

// addRecords stores in times the modification time of each reserved record of the given kind, by
// bucket name. If there are too many records, addRecords shortens the page's range.
func (s *Session) addRecords(ctx context.Context, page *bucketPage, kind, prefix, startAfter string, times map[string]time.Time) error {
	for item, err := range s.List(ctx, reserved.Bucket, ListOptions{Prefix: kind + prefix, After: kind + startAfter}) {
		name := strings.TrimPrefix(item.Key, kind)
		if err != nil || page.next != "" && name > page.next {
			return err
		}
		if kind == reserved.Marker && item.Size > 0 { // The marker is pending.
			continue
		}
		if times[name] = item.Modified; len(times) >= wire.MaxBuckets {
			page.next = name
			break
		}
	}
	return nil
}

// reportedBuckets returns the names and markers that the backends report, with a quorum in every token range.
func (s *Session) reportedBuckets(ctx context.Context, prefix, startAfter string) (bucketPage, error) {
	replies, err := s.askBuckets(ctx, s.client.layout.Load(), prefix, startAfter)
	page := bucketPage{reported: map[string]bool{}}
	var markers []wire.BucketMarker
	for _, r := range replies {
		for _, name := range r.Names {
			page.reported[name] = true
		}
		markers = append(markers, r.Markers...)
		page.hasLegacy = page.hasLegacy || r.HasLegacy
		if r.Next != "" && r.Next < cmp.Or(page.next, prefix+"\xff") {
			page.next = r.Next
		}
	}
	page.created = creationTimes(markers)
	return page, err
}

// askBuckets requests a page of bucket names from the default groups. Buckets without a layout entry may be stored on
// other groups. If the default groups could miss such a bucket, askBuckets asks those other groups too.
func (s *Session) askBuckets(ctx context.Context, l *layout.Snapshot, prefix, startAfter string) ([]*wire.BucketsReply, error) {
	deadline := s.deadline(ctx)
	ask := func(l *layout.Snapshot, groups []foci.Group) ([]*wire.BucketsReply, error) {
		rule := l.Quorum(groups, s.opts.Read.Need(len(groups)))
		return peer.AskOwners(ctx, rule, true, func(ctx context.Context, o ring.Member, c ring.Coverage) (*wire.BucketsReply, error) {
			target := wire.Target{Epoch: l.Epoch, Group: o.Group, Backend: o.Backend}
			q := &wire.Buckets{Target: target, After: startAfter, Prefix: prefix, Partial: c == ring.Partial}
			return s.bucketsOn(ctx, q, rule, c, deadline)
		})
	}
	return withNewestLayout(ctx, s, l, deadline, func(l *layout.Snapshot) ([]*wire.BucketsReply, error) {
		replies, err := ask(l, l.GroupsOf(""))
		if err != nil || l.DefaultGroupsSeeFollowers() {
			return replies, err
		}
		more, err := ask(l, l.GroupsOf(layout.DefaultBucket))
		for _, r := range more { // Only the default groups store markers.
			replies = append(replies, &wire.BucketsReply{Names: r.Names, Next: r.Next})
		}
		return replies, err
	})
}

// withNewestLayout calls ask with the layout l, and calls it again each time that a node has a newer layout.
func withNewestLayout[T any](ctx context.Context, s *Session, l *layout.Snapshot, deadline time.Duration, ask func(*layout.Snapshot) ([]T, error)) ([]T, error) {
	for ; ; l = s.client.layout.Load() {
		responses, err := ask(l)
		if err == nil {
			return responses, nil
		}
		epoch := peer.StaleEpoch(err)
		if epoch == 0 {
			return nil, orCanceled(ctx, err)
		}
		if err := s.client.peer.AwaitLayout(ctx, epoch, deadline); err != nil {
			return nil, err
		}
	}
}

// creationTimes merges the bucket markers that the replicas have reported. For each marker, the newest state wins.
func creationTimes(markers []wire.BucketMarker) map[string]time.Time {
	newest := make(map[string]foci.Version)
	times := make(map[string]time.Time)
	for _, m := range markers {
		if !newest[m.Name].Less(m.Version) {
			continue
		}
		newest[m.Name] = m.Version
		if delete(times, m.Name); m.Exists {
			times[m.Name] = time.Unix(0, m.Version.Time)
		}
	}
	return times
}

// bucketsOn requests bucket names from one backend.
func (s *Session) bucketsOn(ctx context.Context, q *wire.Buckets, rule *ring.Quorum, c ring.Coverage, deadline time.Duration) (*wire.BucketsReply, error) {
	m, err := s.call(ctx, q, deadline)
	if err != nil {
		return nil, err
	}
	reply := m.(*wire.BucketsReply)
	if reply.Next != "" && reply.Next <= q.After {
		return nil, foci.Errorf(foci.Protocol, "group %d: the bucket listing returned a page that does not advance", q.Group)
	}
	reply.Markers = slices.DeleteFunc(reply.Markers, func(m wire.BucketMarker) bool {
		id := foci.ObjectID(reserved.Name(reserved.Marker, m.Name))
		return !rule.Counts(ring.Member{Group: q.Group, Backend: q.Backend}, c, id.Prefix())
	})
	return reply, nil
}

// dropEmpty removes the names of empty implicit buckets from the page. An implicit bucket exists only while it has
// objects, and dropEmpty checks for objects in the usage counters. Such names mostly belong to removed buckets, whose
// listings would have to skip every removed key.
func (s *Session) dropEmpty(ctx context.Context, l *layout.Snapshot, page *bucketPage) {
	byGroups := map[string][]string{}
	for _, name := range page.names {
		if !l.IsCreated(name) && page.created[name].IsZero() && page.legacy[name].IsZero() && !page.reported[name] {
			groups := layout.GroupList(l.GroupsOf(name))
			byGroups[groups] = append(byGroups[groups], name)
		}
	}
	empty := map[string]bool{}
	for _, all := range byGroups {
		for names := range slices.Chunk(all, wire.MaxBuckets) {
			counters, err := s.quorumCounters(ctx, l, names)
			if err != nil {
				break // Fall back to listing each bucket, which reports the error if it persists.
			}
			for _, name := range names {
				empty[name] = !slices.ContainsFunc(counters, func(u wire.BucketUsage) bool { return u.Bucket == name && u.Usage.Objects != 0 })
			}
		}
	}
	page.names = slices.DeleteFunc(slices.Clone(page.names), func(name string) bool { return empty[name] })
}

// quorumCounters returns the usage counters of buckets with the same groups, from a quorum in every token range.
func (s *Session) quorumCounters(ctx context.Context, l *layout.Snapshot, names []string) ([]wire.BucketUsage, error) {
	groups, call := l.GroupsOf(names[0]), s.usageCall(s.deadline(ctx))
	rule := l.Quorum(groups, s.opts.Read.Need(len(groups)))
	counters, err := peer.AskOwners(ctx, rule, false, func(ctx context.Context, o ring.Member, _ ring.Coverage) ([]wire.BucketUsage, error) {
		target := wire.Target{Epoch: l.Epoch, Group: o.Group, Backend: o.Backend}
		m, err := call(ctx, &wire.Usage{Target: target, Buckets: names})
		if foci.KindOf(err) == foci.Denied { // Retry without names, so that the node reports only the buckets on which the client has a right.
			m, err = call(ctx, &wire.Usage{Target: target})
		}
		if err != nil {
			return nil, err
		}
		reply := m.(*wire.UsageReply)
		if reply.Next != "" {
			return nil, foci.Errorf(foci.TooLarge, "the usage counters do not fit in one page")
		}
		return reply.Buckets, nil
	})
	return slices.Concat(counters...), err
}

// bucketCheckTimeout limits how long Buckets spends checking whether one bucket has objects.
const bucketCheckTimeout = 5 * time.Second

// existing returns the buckets of a page that exist.
func (s *Session) existing(ctx context.Context, l *layout.Snapshot, page *bucketPage) ([]Bucket, error) {
	s.dropEmpty(ctx, l, page)
	all := make([]Bucket, len(page.names))
	quick := s.With(SessionOptions{Timeout: bucketCheckTimeout})
	var eg errgroup.Group
	eg.SetLimit(bucketsAtOnce)
	for i, name := range page.names {
		b := bucketOf(l, name)
		b.Created = page.created[name]
		needsContent := !l.IsCreated(name) && b.Created.IsZero()
		_, isLegacy := page.legacy[name]
		if !needsContent && !isLegacy {
			all[i] = b
			continue
		}
		eg.Go(func() error {
			var err error
			if needsContent {
				// Every client sees removed buckets in the layout, so Denied does not imply that the
				// bucket exists.
				var found bool
				if found, err = quick.hasContent(ctx, name); err == nil && !found || foci.KindOf(err) == foci.Denied {
					return nil
				}
				if _, listed := l.Buckets[name]; err != nil && !listed && !page.reported[name] {
					return err // The name may come from a pattern, and nothing shows that such a bucket exists.
				}
			}
			if isLegacy && err == nil && b.Versioning == VersioningOff {
				b.Versioning, err = quick.legacyVersioning(ctx, name)
			}
			if err != nil {
				b.Unknown = err.Error()
			}
			all[i] = b
			return nil
		})
	}
	err := eg.Wait()
	return slices.DeleteFunc(all, func(b Bucket) bool { return b.Name == "" }), err
}
