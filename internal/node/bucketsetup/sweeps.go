package bucketsetup

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// One of a new bucket's groups may once have stored an earlier bucket of the same name. If the group swept only after
// the creation, it would keep the earlier bucket's objects, although their tombstones are gone. [ForgetFormer] handles
// only a few objects, and not in every case. The group's backends must therefore have swept since the last change of
// groups.
//
// An automatic cluster collects the confirmations in advance and records them in the layout, so that a later failure
// does not prevent the creation of buckets.

// The pause between two attempts to record a sweep doubles while a backend does not confirm.
const (
	minSweepPause = time.Second
	maxSweepPause = 30 * time.Second
)

// Sweepers returns the backends that must confirm their sweep before a bucket's pending creation can finish.
func Sweepers(l *layout.Layout, name string) (all []*layout.Backend) {
	c := l.Buckets[name].Creating
	if c == nil || l.IsSwept() {
		return nil
	}
	for i := range l.Backends {
		if b := &l.Backends[i]; slices.Contains(c.Groups, b.Group) && !l.Retains(b.Group, name) {
			all = append(all, b)
		}
	}
	return all
}

// watchSweeps calls [Settler.recordSweep] for each new layout, until ctx ends.
func (s *Settler) watchSweeps(ctx context.Context) {
	for pause := minSweepPause; wait.For(ctx, pause); {
		if !s.recordSweep(ctx) {
			pause = min(2*pause, maxSweepPause)
			continue
		}
		pause = minSweepPause
		select {
		case <-ctx.Done():
		case <-s.wakeSweeps:
		}
	}
}

// recordSweep records in the layout that all backends have swept. It returns false if it must try again.
func (s *Settler) recordSweep(ctx context.Context) bool {
	l := s.cfg.Host.Layout()
	if l == nil || !l.IsAutomatic() || l.IsSwept() || !slices.Contains(l.KeeperIDs(), s.cfg.Host.ID()) {
		return true
	}
	var backends []*layout.Backend
	hasOtherGroups := false // A bucket on the default groups needs no confirmation.
	for i := range l.Backends {
		if b := &l.Backends[i]; b.Group != layout.SpareGroup {
			backends = append(backends, b)
			hasOtherGroups = hasOtherGroups || !l.Retains(b.Group, "")
		}
	}
	record := func(now *layout.Snapshot) (*layout.Layout, error) { return now.EditGroups().RecordSweep(l.Regrouped) }
	return !hasOtherGroups || s.haveSwept(ctx, l, backends) && s.cfg.Host.Change(ctx, "", record) == nil
}

// haveSwept reports whether the backends have swept since the last change of groups.
func (s *Settler) haveSwept(ctx context.Context, l *layout.Snapshot, backends []*layout.Backend) bool {
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(maxConcurrent)
	for _, b := range backends {
		eg.Go(func() error { // An empty comparison serves as a probe: a backend refuses it until it has swept.
			q := wire.Objects{Target: wire.Target{Epoch: l.Epoch, Group: b.Group, Backend: b.ID}, Cells: []uint32{0}, History: true}
			_, err := s.cfg.Host.Call(ctx, &q, requestTimeout)
			return err
		})
	}
	err := eg.Wait()
	if err != nil {
		s.cfg.Log.Debug("a backend did not confirm its sweep", "err", err)
	}
	return err == nil
}
