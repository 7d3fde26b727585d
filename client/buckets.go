package client

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Buckets yields, in order of name, the buckets for which [Session.BucketExists] is true. It omits
// the buckets that the client may not read, unless the layout lists them. If no quorum of groups
// responds, the last pair that Buckets yields has a NoQuorum error.
func (s *Session) Buckets(ctx context.Context) iter.Seq2[Bucket, error] {
	return func(yield func(Bucket, error) bool) {
		for startAfter := ""; ; {
			page, err := s.bucketPage(ctx, startAfter)
			if err != nil {
				yield(Bucket{}, &foci.Error{Kind: foci.KindOf(err), Op: "list", Where: "buckets", Msg: err.Error(), Err: foci.Cause(err)})
				return
			}
			for _, b := range s.existing(ctx, s.client.layout.Load(), &page) {
				if !yield(b, nil) {
					return
				}
			}
			if page.next == "" {
				return
			}
			startAfter = page.next
		}
	}
}

// bucketPage holds the names in one range that may belong to existing buckets.
type bucketPage struct {
	names   []string
	next    string               // next is the last name of the range, or "" if the range is open-ended.
	created map[string]time.Time // created has the time of each bucket's marker.
	legacy  map[string]time.Time // legacy has the buckets with a versioning setting of release 0.3.0.
}

// bucketPage returns one page of the bucket names that sort after startAfter. The names come from a
// quorum of the default groups, from the markers, and from the layout, which lists all buckets on other
// groups.
func (s *Session) bucketPage(ctx context.Context, startAfter string) (bucketPage, error) {
	page, err := s.reportedBuckets(ctx, startAfter)
	if err != nil {
		return page, err
	}
	page.legacy = make(map[string]time.Time)
	if err = s.addRecords(ctx, &page, reserved.Marker, startAfter, page.created); err == nil {
		err = s.addRecords(ctx, &page, reserved.Versioning, startAfter, page.legacy)
	}
	if err != nil && foci.KindOf(err) != foci.Denied { // without the admin right, the nodes have reported the markers
		return page, err
	}
	names := slices.AppendSeq(page.names, maps.Keys(s.client.layout.Load().Buckets))
	names = slices.AppendSeq(slices.AppendSeq(names, maps.Keys(page.created)), maps.Keys(page.legacy))
	names = slices.DeleteFunc(names, func(n string) bool { return n <= startAfter || page.next != "" && n > page.next })
	slices.Sort(names)
	page.names = slices.Compact(names)
	return page, nil
}

// addRecords stores in times the modification time of each reserved record with the given prefix, by
// bucket name. If there are too many records, addRecords shortens the page's range.
func (s *Session) addRecords(ctx context.Context, page *bucketPage, prefix, startAfter string, times map[string]time.Time) error {
	for item, err := range s.List(ctx, reserved.Bucket, ListOptions{Prefix: prefix, After: prefix + startAfter}) {
		name := strings.TrimPrefix(item.Key, prefix)
		if err != nil || page.next != "" && name > page.next {
			return err
		}
		if times[name] = item.Modified; len(times) >= wire.MaxBuckets {
			page.next = name
			break
		}
	}
	return nil
}

// reportedBuckets returns the names and markers that a quorum of the default groups reports.
func (s *Session) reportedBuckets(ctx context.Context, startAfter string) (bucketPage, error) {
	deadline := s.deadline(ctx)
	for {
		all, newEpoch, err := s.askBuckets(ctx, s.client.layout.Load(), startAfter, deadline)
		if err == nil {
			return bucketPage{names: all.names, next: all.next, created: creationTimes(all.markers)}, nil
		}
		if newEpoch == 0 {
			return bucketPage{}, orCanceled(ctx, err)
		}
		if err := s.client.peer.AwaitLayout(ctx, newEpoch, deadline); err != nil {
			return bucketPage{}, err
		}
	}
}

// creationTimes merges the replicas' states of markers. The newest state of each marker counts.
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

// groupNames is the combined response of the backends of one group.
type groupNames struct {
	foci.Replica
	markers []wire.BucketMarker
	names   []string
	next    string // next is the name up to which names is complete, or "" if it is complete to the end.
}

func (g *groupNames) add(names []string, markers []wire.BucketMarker, next string) {
	g.names, g.markers, g.next = append(g.names, names...), append(g.markers, markers...), minName(g.next, next)
}

// askBuckets requests bucket names from all default groups and waits until as many groups have
// responded as the session's read level requires. If newEpoch is not zero, a node has a newer
// layout, and the caller must get the layout of that epoch and retry.
func (s *Session) askBuckets(ctx context.Context, l *layout.Snapshot, startAfter string, deadline time.Duration) (all groupNames, newEpoch foci.Epoch, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	groups := l.GroupsOf("")
	responses := make(chan groupNames, len(groups))
	for _, g := range groups {
		go func() { responses <- s.namesOf(ctx, l, g, startAfter, deadline) }()
	}
	need, got := s.opts.Read.Need(len(groups)), 0
	var outcomes foci.Replicas
	for range groups {
		a := <-responses
		outcomes = append(outcomes, a.Replica)
		if a.Err != nil {
			if newEpoch = peer.StaleEpoch(a.Err); newEpoch != 0 {
				break // The other groups may be gone for good.
			}
			continue
		}
		all.add(a.names, a.markers, a.next)
		if got++; got == need {
			return all, 0, nil
		}
	}
	return groupNames{}, newEpoch, noQuorumError(got, need, "buckets", outcomes)
}

// minName returns the lesser of two names, where "" sorts last.
func minName(a, b string) string {
	if a == "" || b != "" && b < a {
		return b
	}
	return a
}

// namesOf requests bucket names from all backends of a group.
func (s *Session) namesOf(ctx context.Context, l *layout.Snapshot, g foci.Group, startAfter string, deadline time.Duration) groupNames {
	a := groupNames{Replica: foci.Replica{Group: g}}
	replies := make([]*wire.BucketsReply, len(l.Backends))
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(16)
	for i := range l.Backends {
		if l.Backends[i].Group != g {
			continue
		}
		eg.Go(func() error {
			q := &wire.Buckets{Target: wire.Target{Epoch: l.Epoch, Group: g, Backend: l.Backends[i].ID}, After: startAfter}
			m, _, err := s.client.peer.Call(ctx, q, foci.Reg, deadline)
			if err != nil {
				return err
			}
			replies[i] = m.(*wire.BucketsReply)
			if next := replies[i].Next; next != "" && next <= startAfter {
				return foci.Errorf(foci.Protocol, "group %d: the bucket listing returned a page that does not advance", g)
			}
			return nil
		})
	}
	a.Err = eg.Wait()
	for _, r := range replies {
		if r != nil && a.Err == nil {
			a.add(r.Names, r.Markers, r.Next)
		}
	}
	return a
}

// bucketCheckTimeout limits how long Buckets spends checking whether one bucket has objects.
const bucketCheckTimeout = 5 * time.Second

// existing returns the buckets of a page that exist.
func (s *Session) existing(ctx context.Context, l *layout.Snapshot, page *bucketPage) []Bucket {
	all := make([]Bucket, len(page.names))
	quick := s.With(SessionOptions{Timeout: bucketCheckTimeout})
	var eg errgroup.Group
	eg.SetLimit(16)
	for i, name := range page.names {
		eg.Go(func() error {
			b := bucketOf(l, name)
			b.Created = page.created[name]
			var err error
			if !wasCreated(l, name) && b.Created.IsZero() {
				// Every client sees removed buckets in the layout, so Denied does not imply that the
				// bucket exists.
				var found bool
				if found, err = quick.hasContent(ctx, name); err == nil && !found || foci.KindOf(err) == foci.Denied {
					return nil
				}
			}
			if _, legacy := page.legacy[name]; legacy && err == nil && b.Versioning == VersioningOff {
				b.Versioning, err = quick.legacyVersioning(ctx, name)
			}
			if err != nil {
				b.Unknown = err.Error()
			}
			all[i] = b
			return nil
		})
	}
	_ = eg.Wait() // The goroutines return no errors.
	return slices.DeleteFunc(all, func(b Bucket) bool { return b.Name == "" })
}
