package fsadmin

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/core/schedule"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	// checkInterval is the average time between two checks of a file system, by all nodes together.
	checkInterval = 5 * time.Second
	// sweepChecks is the number of checks for each search for leftovers.
	sweepChecks = 24
	// checkTimeout limits a check. A later sweep continues to free space where the check has stopped.
	checkTimeout = 4 * time.Hour

	schedulerPurpose = "(snapshot schedule)"
)

// Scheduler takes the scheduled snapshots of all file systems, and frees the space that interrupted commands have
// left. Every node runs one. The nodes have no leader, and coordinate through each file system's catalog.
type Scheduler struct {
	Client *client.Client
	Log    *slog.Logger
}

// Run checks the file systems until ctx ends. The function current returns the node's layout, or nil. Each file
// system has its own goroutine, so that a slow file system does not delay the others.
func (s Scheduler) Run(ctx context.Context, current func() *layout.Snapshot) {
	var running sync.WaitGroup
	defer running.Wait()
	var watched sync.Map
	for sleep(ctx, checkInterval) {
		l := current()
		if l == nil {
			continue
		}
		for _, name := range fileSystems(l.Layout) {
			if _, known := watched.LoadOrStore(name, true); !known {
				running.Go(func() {
					defer watched.Delete(name)
					s.watch(ctx, name, current)
				})
			}
		}
	}
}

// watch checks a file system at random intervals for as long as it exists.
func (s Scheduler) watch(ctx context.Context, bucket string, current func() *layout.Snapshot) {
	interval := func() time.Duration { return checkInterval * time.Duration(max(len(current().Nodes), 1)) }
	failed := false
	for pause := rand.N(interval()); sleep(ctx, pause) && current().Buckets[bucket].FileSystem; pause = interval()/2 + rand.N(interval()) {
		limited, cancel := context.WithTimeout(ctx, checkTimeout)
		err := s.Check(limited, bucket)
		if err == nil && rand.N(sweepChecks) == 0 {
			err = s.Sweep(limited, bucket)
		}
		cancel()
		if err != nil && !failed && ctx.Err() == nil { // An outage is logged once.
			s.Log.Warn("cannot maintain the snapshots of a file system", "bucket", bucket, "err", err)
		}
		failed = err != nil
	}
}

// Check takes a scheduled snapshot if one is due, and frees the space of the snapshots that expire. If no snapshot
// is due, Check only reads the catalog.
func (s Scheduler) Check(ctx context.Context, bucket string) error {
	if claimed, err := s.claim(ctx, bucket); !claimed {
		return unlessMissing(err)
	}
	err := withSession(ctx, s.Client, bucket, schedulerPurpose, func(v *volume.Volume) error {
		taken, err := takeSnapshot(ctx, v, mount.SnapshotRequest{Kind: mount.Scheduled})
		if err != nil {
			return err
		}
		s.Log.Info("took a scheduled snapshot", "bucket", bucket, "snapshot", taken.Name, "paused", taken.Paused)
		return v.Do(ctx, (*mount.Call).FreeSnapshots)
	})
	if err == nil || errors.Is(err, mount.EEXIST) { // Another node was faster, or the schedule has changed.
		return nil
	}
	_, unrecorded := editSchedule(ctx, s.Client, bucket, func(c *fsformat.Catalog) { schedule.Fail(c, err.Error()) })
	return errors.Join(err, unrecorded)
}

// claim reports whether this node should take a snapshot.
func (s Scheduler) claim(ctx context.Context, bucket string) (bool, error) {
	catalog, _, err := readCatalog(ctx, s.Client, bucket)
	now := time.Now().UnixNano()
	if err != nil || !schedule.Claim(&catalog, now) {
		return false, err
	}
	if _, err := s.leaseTTL(ctx, bucket); err != nil {
		return false, err
	}
	catalog, err = editSchedule(ctx, s.Client, bucket, func(c *fsformat.Catalog) { schedule.Claim(c, now) })
	return err == nil && catalog.Attempts.Began == now, err
}

// leaseTTL fails unless a node may open a session. It fails with NotFound during a removal or a restore.
func (s Scheduler) leaseTTL(ctx context.Context, bucket string) (time.Duration, error) {
	super, err := volume.Superblock(ctx, s.Client, bucket)
	if err == nil && super.TTL < volume.MinTTL { // The heartbeats would keep the node busy.
		err = foci.Errorf(foci.Corrupt, "the superblock has a lease TTL of %v, but the minimum is %v", super.TTL, volume.MinTTL)
	}
	return super.TTL, err
}

// Sweep frees the space of removed snapshots, and removes the temporary snapshots of dead processes. It opens a
// session only if it finds such leftovers.
func (s Scheduler) Sweep(ctx context.Context, bucket string) error {
	if found, err := s.findLeftovers(ctx, bucket); err != nil || !found {
		return unlessMissing(err)
	}
	return withSession(ctx, s.Client, bucket, schedulerPurpose, func(v *volume.Volume) error {
		return v.Do(ctx, func(c *mount.Call) error { return c.Reclaim(false) })
	})
}

func (s Scheduler) findLeftovers(ctx context.Context, bucket string) (found bool, err error) {
	catalog, _, err := readCatalog(ctx, s.Client, bucket)
	if err != nil || catalog.Generation == 1 { // The first snapshot ends generation 1.
		return false, err
	}
	ttl, err := s.leaseTTL(ctx, bucket)
	if err != nil {
		return false, err
	}
	sessions, err := mounts(ctx, s.Client, bucket, ttl)
	if err != nil || slices.ContainsFunc(sessions, func(m Mount) bool { return m.Active && m.Path == schedulerPurpose }) {
		return false, err // Another node may be freeing the space.
	}
	found = slices.ContainsFunc(catalog.Snapshots, func(taken fsformat.Snapshot) bool {
		return taken.Name == "" && !slices.ContainsFunc(sessions, func(m Mount) bool { return m.Active && m.Session == uint32(taken.Owner) })
	})
	for _, prefix := range []string{fsformat.SavedPrefix, fsformat.HeldPrefix} {
		if found || err != nil {
			break
		}
		err = listSkipping(ctx, session(s.Client), bucket, prefix, func(item client.Item) (skipTo string, more bool) {
			if span, ok := fsformat.ParseSpanKey(prefix, item.Key); ok {
				skipTo, found = span.KeyPrefix(prefix)+"~", !catalog.Needs(span)
			}
			return skipTo, !found
		})
	}
	return found, err
}

// unlessMissing drops the error of a file system that has no catalog or no superblock.
func unlessMissing(err error) error {
	if foci.KindOf(err) == foci.NotFound {
		return nil
	}
	return err
}
