package mount

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/core/schedule"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// SnapshotKind says how long a snapshot lasts.
type SnapshotKind uint8

// The kinds of snapshots.
const (
	Manual    SnapshotKind = iota // until a user removes it
	Scheduled                     // until the schedule expires it
	Temporary                     // until the session ends
)

// SnapshotRequest describes a snapshot to take.
type SnapshotRequest struct {
	Kind SnapshotKind
	// Name is the name of a manual snapshot. The default is the snapshot's time in UTC.
	Name string
	// MaxPause is as in [FreezeOptions].
	MaxPause time.Duration
}

// SnapshotResult describes a new snapshot.
type SnapshotResult struct {
	fsformat.Snapshot
	Paused time.Duration // Paused is the total time during which the mounts could not make changes.
}

// CreateSnapshot performs all steps of a snapshot, and fills in result. The steps continue if the call ends early, so
// they leave neither a freeze nor an unnamed snapshot behind. The call waits for a silent mount as a patient session
// does, and the other mounts keep working meanwhile.
//
// It fails with ENOSPC if a mount has no space for its changes, with EAGAIN if a mount is too slow, with EMLINK if
// there are too many snapshots, with EDQUOT if the file system is far over its quota, and with EEXIST if the name is
// in use or a scheduled snapshot is not due. The other errors are those of [Call.TakeSnapshot].
func (c *Call) CreateSnapshot(r SnapshotRequest, result *SnapshotResult) (err error) {
	defer c.finish(&err)
	c.enterWritable()
	c.runJob(func(t *task) { c.jobErrno = c.m.snapshots.create(t, r, result) })
	return c.jobErrno.asError()
}

// snapshotter performs the steps of [Call.CreateSnapshot]. It has no state of its own.
type snapshotter struct {
	*env
	catalog *catalogView
	space   *space
	freezer *freezer
	calls   callSource
}

func (sn *snapshotter) create(t *task, r SnapshotRequest, result *SnapshotResult) Errno {
	if errno := sn.checkRequest(t, r); errno != 0 {
		return errno
	}
	errno := sn.takeTemporary(t, r, result)
	if errno != 0 || r.Kind == Temporary {
		return errno
	}
	errno = sn.catalog.edit(t, func(c *fsformat.Catalog) (errno Errno) {
		result.Name, errno = r.publish(c, result.Generation)
		return errno
	})
	if errno != 0 {
		// If the removal fails, the snapshot still ends with the session.
		_ = t.call(sn.calls, func(c *Call) error { return c.RemoveSnapshot(result.Generation) })
	}
	return errno
}

// checkRequest tries a request on a copy of the catalog, so that a bad request pauses no mount.
func (sn *snapshotter) checkRequest(t *task, r SnapshotRequest) (errno Errno) {
	switch {
	case r.Name != "" && (r.Kind != Manual || !fsformat.ValidName(r.Name) || strings.HasPrefix(r.Name, fsformat.ScheduledPrefix)):
		return EINVAL
	case !sn.catalog.read(t):
		return EIO
	case !sn.catalog.format2():
		return EOPNOTSUPP
	case r.Kind != Temporary:
		trial := sn.catalog.current
		trial.Snapshots = append(slices.Clone(trial.Snapshots), fsformat.Snapshot{Generation: trial.Generation, Time: sn.wall})
		_, errno = r.publish(&trial, trial.Generation)
	}
	if errno == 0 && r.Kind == Manual && !sn.space.allowsSnapshot(&sn.catalog.current) {
		return EDQUOT
	}
	return errno
}

// takeTemporary takes a temporary snapshot, and waits for the end of the freeze.
func (sn *snapshotter) takeTemporary(t *task, r SnapshotRequest, result *SnapshotResult) Errno {
	options := FreezeOptions{
		MaxPause: r.MaxPause, Patience: max(r.MaxPause, DefaultFreezePatience),
		NoSpaceWait: true, Patient: true, Paused: &result.Paused,
	}
	err := t.call(sn.calls, func(c *Call) error {
		c.SetFreezeOptions(options)
		return c.Freeze()
	})
	if err == nil {
		err = t.call(sn.calls, func(c *Call) (err error) {
			result.Snapshot, err = c.TakeSnapshot()
			return err
		})
		sn.freezer.wantStage(notFrozen) // TakeSnapshot has already proved that the freeze lasted.
	}
	freezes := sn.freezer.count
	t.until(func() bool { return !sn.freezer.running || sn.freezer.count != freezes })
	errno, _ := err.(Errno) // These calls return no other errors.
	return errno
}

// publish names a temporary snapshot, and returns the name. After an error, the caller must discard the catalog.
func (r SnapshotRequest) publish(c *fsformat.Catalog, g fsformat.Generation) (name string, errno Errno) {
	s := c.Find(g)
	switch {
	case s == nil:
		return "", ESTALE
	case s.Name != "":
		return s.Name, 0
	case c.Named(r.Name) != nil, r.Kind == Scheduled && !schedule.Due(c, s.Time):
		return "", EEXIST
	case r.Kind == Scheduled:
		s.Name = unusedName(c, fsformat.ScheduledPrefix, s.Time)
		schedule.Complete(c, s.Time)
	default:
		s.Name = cmp.Or(r.Name, unusedName(c, "", s.Time))
	}
	if len(c.Visible()) > fsformat.MaxSnapshots {
		return "", EMLINK
	}
	return s.Name, 0
}

// unusedName derives a name from a time. The name has no colons, which scp and rsync would misread.
func unusedName(c *fsformat.Catalog, prefix string, at int64) string {
	base := prefix + time.Unix(0, at).UTC().Format("2006-01-02T150405Z")
	name := base
	for n := 2; c.Named(name) != nil; n++ {
		name = fmt.Sprintf("%s-%d", base, n)
	}
	return name
}
