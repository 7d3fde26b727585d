package fsadmin

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/core/schedule"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	// checkInterval is the average time between two checks of a file system, counting the checks of all nodes.
	checkInterval = 5 * time.Second
	// sweepChecks is the number of checks per call of Sweep.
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
	for wait.For(ctx, checkInterval) {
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
	// The countdown starts at a random value, so that the nodes sweep at different times. A fixed number of checks
	// between sweeps limits how long trash and removed snapshots use disk space.
	untilSweep := 1 + rand.N(sweepChecks)
	for pause := rand.N(interval()); wait.For(ctx, pause) && current().Buckets[bucket].FileSystem; pause = interval()/2 + rand.N(interval()) {
		limited, cancel := context.WithTimeout(ctx, checkTimeout)
		err := s.Check(limited, bucket)
		untilSweep--
		if err == nil && untilSweep <= 0 {
			untilSweep = sweepChecks
			err = s.Sweep(limited, bucket)
		}
		cancel()
		if err != nil && !failed && ctx.Err() == nil { // An outage is logged once.
			s.Log.Warn("cannot maintain the snapshots or the trash of a file system", "bucket", bucket, "err", err)
		}
		failed = err != nil
	}
}

// Check takes a scheduled snapshot if one is due, and frees the space of the snapshots that expire. If no snapshot
// is due, Check only reads the catalog.
func (s Scheduler) Check(ctx context.Context, bucket string) error {
	if claimed, err := s.claim(ctx, bucket); !claimed {
		return foci.Except(err, foci.NotFound)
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
	if _, err := volume.Superblock(ctx, s.Client, bucket); err != nil { // A removal or a restore may be running.
		return false, err
	}
	catalog, err = editSchedule(ctx, s.Client, bucket, func(c *fsformat.Catalog) { schedule.Claim(c, now) })
	return err == nil && catalog.Attempts.Began == now, err
}

// Sweep frees the space of removed snapshots, removes the temporary snapshots of dead processes, and empties the trash of an
// unmounted file system. It opens a session only if it finds such leftovers.
func (s Scheduler) Sweep(ctx context.Context, bucket string) error {
	found, err := s.findLeftovers(ctx, bucket)
	if foci.Except(err, foci.NotFound) == nil && !found {
		found, err = s.hasOrphanedTrash(ctx, bucket)
	}
	if err != nil || !found {
		return foci.Except(err, foci.NotFound)
	}
	return foci.Except(s.reclaim(ctx, bucket), foci.NotFound) // A restore stores the superblock last.
}

func (s Scheduler) reclaim(ctx context.Context, bucket string) error {
	err := withSession(ctx, s.Client, bucket, schedulerPurpose, func(v *volume.Volume) error {
		return v.Do(ctx, func(c *mount.Call) error { return c.Reclaim(false) })
	})
	if errors.Is(err, volume.ErrReplica) { // The mirror frees the space.
		return nil
	}
	return err
}

func (s Scheduler) findLeftovers(ctx context.Context, bucket string) (found bool, err error) {
	catalog, _, err := readCatalog(ctx, s.Client, bucket)
	if err != nil || catalog.Generation == 1 { // The first snapshot ends generation 1.
		return false, err
	}
	orphaned := map[fsformat.SessionID]bool{} // orphaned holds the inactive sessions that own temporary snapshots.
	for _, taken := range catalog.Snapshots {
		if taken.Name == "" {
			orphaned[taken.Owner] = true
		}
	}
	busy := false
	err = s.activeSessions(ctx, bucket, func(id fsformat.SessionID, path string) {
		delete(orphaned, id)
		busy = busy || path == schedulerPurpose
	})
	if err != nil || busy {
		return false, err // Another node may be freeing the space.
	}
	found = len(orphaned) > 0
	for _, prefix := range []string{fsformat.SavedPrefix, fsformat.HeldPrefix} {
		if found || err != nil {
			break
		}
		err = ListSkipping(ctx, session(s.Client), bucket, prefix, func(item client.Item) (skipTo string, more bool) {
			if span, ok := fsformat.ParseSpanKey(prefix, item.Key); ok {
				skipTo, found = span.KeyPrefix(prefix)+"~", !catalog.Needs(span)
			}
			return skipTo, !found
		})
	}
	return found, err
}

// activeSessions calls the each function for every session that has renewed its lease within the TTL. It holds only one
// small object in memory at a time.
func (s Scheduler) activeSessions(ctx context.Context, bucket string, each func(id fsformat.SessionID, path string)) error {
	super, err := volume.Superblock(ctx, s.Client, bucket)
	if err != nil {
		return err
	}
	since := time.Now().Add(-min(super.TTL, volume.MaxTTL)).UnixNano()
	for item, err := range session(s.Client).List(ctx, bucket, client.ListOptions{Prefix: fsformat.SessionPrefix}) {
		if err != nil {
			return err
		}
		if id, ok := fsformat.ParseSessionKey(item.Key); ok && item.Version.Time > since {
			// An unreadable session counts as inactive, which causes at most a needless sweep.
			data, _, _ := volume.ReadObject(ctx, s.Client, bucket, item.Key, volume.MaxRecord)
			if record, err := fsformat.DecodeSession(data); err == nil && record.State == fsformat.Live {
				each(id, record.Path)
			}
		}
	}
	return nil
}
