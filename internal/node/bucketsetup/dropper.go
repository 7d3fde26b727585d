package bucketsetup

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	maxExamined = 256 // maxExamined limits the removed buckets that one round examines.
	// maxDropped limits the buckets that one round drops. Drops and creations share one limit, and maxDropped leaves
	// half of that limit for creations.
	maxDropped = layout.MaxCreating / 2
)

// DropRemoved deletes the layout's entries of removed buckets that hold nothing, until ctx ends. The first keeper runs
// one round in each interval. The other keepers start no drops. They only end the pause of a running drop, in case the
// first keeper has failed.
func (s *Settler) DropRemoved(ctx context.Context, interval time.Duration) {
	var queue []string // queue holds the buckets that the running pass has yet to examine.
	for last := time.Now(); wait.For(ctx, min(interval, takeoverDelay)); {
		l := s.cfg.Host.Layout()
		if l == nil || !slices.Contains(l.KeeperIDs(), s.cfg.Host.ID()) {
			continue
		}
		if len(l.Dropping) == 0 && l.KeeperIDs()[0] == s.cfg.Host.ID() && time.Since(last) >= interval {
			queue = s.beginDrop(ctx, l, queue)
			if len(queue) == 0 {
				queue = l.DroppableBuckets()
			}
			last = time.Now()
		}
		s.finishDrop(ctx)
	}
}

// beginDrop pauses the empty buckets at the front of the queue, and returns the rest of the queue. A pause restarts all
// requests in the cluster, so beginDrop first makes the same checks as [Settler.finishDrop].
func (s *Settler) beginDrop(ctx context.Context, l *layout.Snapshot, queue []string) (rest []string) {
	empty, examined := s.findEmpty(ctx, l, queue[:min(len(queue), maxExamined)])
	if len(empty) > 0 {
		err := s.cfg.Host.Change(ctx, "", func(now *layout.Snapshot) (*layout.Layout, error) { return now.EditBuckets().BeginDrop(empty) })
		if err != nil {
			s.cfg.Log.Debug("removed buckets cannot leave the layout yet", "err", err)
		}
	}
	return queue[examined:]
}

// finishDrop ends the current layout's pause, if there is one.
func (s *Settler) finishDrop(ctx context.Context) {
	l := s.cfg.Host.Layout()
	if len(l.Dropping) == 0 {
		return
	}
	if l.IsRenewingDefault() {
		if err := s.finishRenewal(ctx); err != nil {
			s.cfg.Log.Debug("the default redundancy cannot be renewed yet", "err", err)
		}
		return
	}
	empty, _ := s.findEmpty(ctx, l, l.Dropping)
	err := s.cfg.Host.Change(ctx, "", func(now *layout.Snapshot) (*layout.Layout, error) {
		if now.Epoch != l.Epoch { // The buckets may have been written since the check.
			return nil, errSettled
		}
		return now.EditBuckets().FinishDrop(empty)
	})
	if err != nil {
		s.cfg.Log.Debug("removed buckets cannot leave the layout yet", "err", err)
	} else if len(empty) > 0 {
		s.cfg.Log.Info("removed buckets have left the layout", "buckets", empty)
	}
}

// findEmpty examines buckets in order until it has found maxDropped empty ones, or until a request fails.
func (s *Settler) findEmpty(ctx context.Context, l *layout.Snapshot, names []string) (empty []string, examined int) {
	for _, name := range names {
		examined++
		isEmpty, err := s.isEmpty(ctx, l, name)
		if err != nil {
			s.cfg.Log.Debug("cannot check whether a removed bucket is empty", "bucket", name, "err", err)
			break
		}
		if isEmpty {
			empty = append(empty, name)
		}
		if len(empty) == maxDropped {
			break
		}
	}
	return empty, examined
}

// isEmpty reports whether nothing depends on the entry of a removed bucket.
func (s *Settler) isEmpty(ctx context.Context, l *layout.Snapshot, name string) (bool, error) {
	if !l.MayDrop(name) {
		return false, nil
	}
	// If the bucket's groups are not the default groups, its reference records must stay readable, so that replicas refuse
	// a late manifest record whose chunks are freed. The collector would also not find these records in a group that the
	// bucket has left.
	listed := []string{name}
	if !l.KeepsGroupsWhenDropped(name) {
		listed = append(listed, rights.ReferencesOf(name), rights.LocksOf(name))
	}
	for _, bucket := range listed {
		list := func(t wire.Target) codec.Message { return &wire.List{Target: t, Bucket: bucket, Limit: 1} }
		if found, err := s.findAny(ctx, l, l.GroupsOf(name), list); found || err != nil {
			return false, err
		}
	}
	// A listing omits chunks, so check the usage counters too. Any group may have chunks or leftover objects from an
	// earlier bucket of this name.
	usage := func(t wire.Target) codec.Message { return &wire.Usage{Target: t, Buckets: []string{name}} }
	if found, err := s.findAny(ctx, l, slices.Collect(l.Ring.Groups()), usage); found || err != nil {
		return false, err
	}
	// An S3 client creates a bucket again by writing only its marker, and that bucket must keep its code.
	exists, err := s.cfg.Host.Exists(ctx, reserved.Name(reserved.Marker, name), requestTimeout)
	return !exists && err == nil, err
}

// findAny reports whether a backend of the given groups responds to a request with a key or with usage counters. It
// returns false without an error only if every backend has responded.
func (s *Settler) findAny(ctx context.Context, l *layout.Snapshot, groups []foci.Group, request func(wire.Target) codec.Message) (bool, error) {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(maxConcurrent)
	var found atomic.Int64
	for _, b := range l.Backends {
		if !slices.Contains(groups, b.Group) || found.Load() > 0 {
			continue
		}
		eg.Go(func() error {
			m, err := s.cfg.Host.Call(ctx, request(wire.Target{Epoch: l.Epoch, Group: b.Group, Backend: b.ID}), requestTimeout)
			if err != nil {
				return err
			}
			switch reply := m.(type) {
			case *wire.ListReply:
				found.Add(int64(len(reply.Keys)))
			case *wire.UsageReply:
				found.Add(int64(len(reply.Buckets)))
			default:
				return foci.Errorf(foci.Protocol, "unexpected response type %T", m)
			}
			return nil
		})
	}
	err := eg.Wait()
	return found.Load() > 0, err
}
