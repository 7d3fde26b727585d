package client

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Buckets yields, in order of name, the buckets that were explicitly created or have objects. It
// omits implicitly created buckets that the client may not read. If no quorum of groups responds,
// the last pair that Buckets yields has a NoQuorum error.
func (s *Session) Buckets(ctx context.Context) iter.Seq2[Bucket, error] {
	return func(yield func(Bucket, error) bool) {
		for startAfter := ""; ; {
			l := s.client.layout.Load()
			names, next, err := s.bucketNames(ctx, l, startAfter)
			if err != nil {
				yield(Bucket{}, &foci.Error{Kind: foci.KindOf(err), Op: "list", Where: "buckets", Msg: err.Error(), Err: foci.Cause(err)})
				return
			}
			for _, b := range s.existing(ctx, l, names) {
				if !yield(b, nil) {
					return
				}
			}
			if next == "" {
				return
			}
			startAfter = next
		}
	}
}

// bucketNames returns one page of the bucket names that sort after startAfter. The next result is
// the name at which the following page resumes, or "" on the last page. The names come from a
// quorum of the default groups and from the layout, which lists all buckets on other groups.
func (s *Session) bucketNames(ctx context.Context, l *layout.Snapshot, startAfter string) (names []string, next string, err error) {
	deadline := s.deadline(ctx)
	for {
		var newEpoch foci.Epoch
		names, next, newEpoch, err = s.askBuckets(ctx, l, startAfter, deadline)
		if newEpoch == 0 {
			break
		}
		if err := s.client.peer.AwaitLayout(ctx, newEpoch, deadline); err != nil {
			return nil, "", err
		}
		l = s.client.layout.Load()
	}
	if err != nil {
		return nil, "", orCanceled(ctx, err)
	}
	names = slices.AppendSeq(names, maps.Keys(l.Buckets))
	names = slices.DeleteFunc(names, func(n string) bool { return n <= startAfter || next != "" && n > next })
	slices.Sort(names)
	return slices.Compact(names), next, nil
}

// groupNames is the combined response of the backends of one group.
type groupNames struct {
	foci.Replica
	names []string
	next  string // next is the name up to which names is complete, or "" if it is complete to the end.
}

// askBuckets requests bucket names from all default groups and waits until as many groups have
// responded as the session's read level requires. If newEpoch is not zero, a node has a newer
// layout, and the caller must get the layout of that epoch and retry.
func (s *Session) askBuckets(ctx context.Context, l *layout.Snapshot, startAfter string, deadline time.Duration) (names []string, next string, newEpoch foci.Epoch, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	responses := make(chan groupNames, len(l.DefaultGroups))
	for _, g := range l.DefaultGroups {
		go func() { responses <- s.namesOf(ctx, l, g, startAfter, deadline) }()
	}
	need, got := s.opts.Read.Need(len(l.DefaultGroups)), 0
	var outcomes foci.Replicas
	for range l.DefaultGroups {
		a := <-responses
		outcomes = append(outcomes, a.Replica)
		if a.Err != nil {
			newEpoch = max(newEpoch, peer.StaleEpoch(a.Err))
			continue
		}
		names, next = append(names, a.names...), minName(next, a.next)
		if got++; got == need {
			return names, next, 0, nil
		}
	}
	return nil, "", newEpoch, noQuorumError(got, need, "buckets", outcomes)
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
			a.names, a.next = append(a.names, r.Names...), minName(a.next, r.Next)
		}
	}
	return a
}

// bucketCheckTimeout limits how long Buckets spends checking whether one bucket has objects.
const bucketCheckTimeout = 5 * time.Second

// existing returns the named buckets that were explicitly created or have objects. This filters out
// removed buckets.
func (s *Session) existing(ctx context.Context, l *layout.Snapshot, names []string) []Bucket {
	all := make([]Bucket, len(names))
	quick := s.With(SessionOptions{Timeout: bucketCheckTimeout})
	var eg errgroup.Group
	eg.SetLimit(16)
	for i, name := range names {
		if wasCreated(l, name) {
			all[i] = bucketOf(l, name)
			continue
		}
		eg.Go(func() error {
			page, err := quick.ListPage(ctx, name, ListOptions{Limit: 1})
			// Every client sees removed buckets in the layout, so Denied does not imply that the
			// bucket exists.
			if err != nil && foci.KindOf(err) != foci.Denied || len(page.Items) > 0 {
				all[i] = bucketOf(l, name)
			}
			if err != nil {
				all[i].Unknown = err.Error()
			}
			return nil
		})
	}
	_ = eg.Wait() // The goroutines return no errors.
	return slices.DeleteFunc(all, func(b Bucket) bool { return b.Name == "" })
}
