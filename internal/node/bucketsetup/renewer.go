package bucketsetup

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// renewalRetries sets the delay between the attempts to renew the default redundancy. An attempt fails while a backend
// does not respond.
var renewalRetries = backoff.Policy{First: retryInterval, Max: 30 * time.Second}

// fullLayoutPause is the pause after an attempt for which the layout had no room.
const fullLayoutPause = time.Hour

// watchDefault renews an outdated default redundancy, until ctx ends; see [layout.BucketEditor.BeginRenewal]. Only the
// first keeper begins a renewal. [Settler.DropRemoved] lets the other keepers end the renewal.
func (s *Settler) watchDefault(ctx context.Context) {
	for pause := time.Duration(0); ctx.Err() == nil; {
		l := s.cfg.Host.Layout()
		if l == nil || !l.MayRenewDefault() || slices.Index(l.KeeperIDs(), s.cfg.Host.ID()) != 0 {
			pause = 0
			select {
			case <-ctx.Done():
			case <-s.wakeDefault:
			}
			continue
		}
		switch err := s.renewDefault(ctx, l); {
		case err == nil:
			pause = renewalRetries.First
		case foci.KindOf(err) == foci.TooLarge:
			s.cfg.Log.Warn("each new bucket needs a layout change, because existing buckets keep an earlier default redundancy", "err", err)
			pause = fullLayoutPause
		default:
			s.cfg.Log.Debug("the default redundancy cannot be renewed yet", "err", err)
			pause = renewalRetries.Next(pause)
		}
		wait.For(ctx, pause)
	}
}

// renewDefault runs one renewal. It asks all backends before it pauses anything, so that a backend that is down causes no pause.
func (s *Settler) renewDefault(ctx context.Context, l *layout.Snapshot) error {
	if !l.IsRenewingDefault() {
		used, err := s.usedNames(ctx, l)
		if err != nil {
			return err
		}
		err = s.cfg.Host.Change(ctx, "", func(now *layout.Snapshot) (*layout.Layout, error) { return now.EditBuckets().BeginRenewal(used) })
		if err != nil {
			return err
		}
	}
	return s.finishRenewal(ctx)
}

// finishRenewal ends the pause of a renewal in the current layout, whether or not the renewal succeeds.
func (s *Settler) finishRenewal(ctx context.Context) error {
	l := s.cfg.Host.Layout()
	if !l.IsRenewingDefault() {
		return errSettled
	}
	used, failure := s.usedNames(ctx, l)
	err := s.cfg.Host.Change(ctx, "", func(now *layout.Snapshot) (next *layout.Layout, _ error) {
		if now.Epoch != l.Epoch { // New buckets may have been written since the search.
			return nil, errSettled
		}
		if failure == nil {
			next, failure = now.EditBuckets().FinishRenewal(used)
		}
		if failure != nil {
			return now.EditBuckets().FinishDrop(nil)
		}
		return next, nil
	})
	if err != nil {
		return err
	}
	if failure == nil {
		s.cfg.Log.Info("new buckets get the default redundancy without a layout change")
	}
	return failure
}

// usedNames returns the names under which any backend has a record, a counter or a marker. It fails unless every backend responds.
func (s *Settler) usedNames(ctx context.Context, l *layout.Snapshot) ([]string, error) {
	var mu sync.Mutex
	used := map[string]bool{} // used is guarded by mu.
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(maxConcurrent)
	groups := slices.Collect(l.Ring.Groups())
	for _, b := range l.Backends {
		if !slices.Contains(groups, b.Group) {
			continue
		}
		eg.Go(func() error {
			for after := ""; ; {
				q := &wire.Usage{Target: wire.Target{Epoch: l.Epoch, Group: b.Group, Backend: b.ID}, Mode: wire.UsageOfNames, After: after}
				m, err := s.cfg.Host.Call(ctx, q, requestTimeout)
				if err != nil {
					return err
				}
				reply, ok := m.(*wire.UsageReply)
				if !ok || reply.Next != "" && reply.Next <= after {
					return foci.Errorf(foci.Protocol, "backend %s returned an invalid page of bucket names", b.ID.Short())
				}
				mu.Lock()
				for _, u := range reply.Buckets {
					used[u.Bucket] = true
				}
				mu.Unlock()
				if after = reply.Next; after == "" {
					return nil
				}
			}
		})
	}
	if err := eg.Wait(); err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(used)), nil
}
