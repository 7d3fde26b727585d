package fsadmin

import (
	"bytes"
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/schedule"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// readCatalog fails with NotFound if the bucket has no catalog, as in format 1.
func readCatalog(ctx context.Context, c *client.Client, bucket string) (fsformat.Catalog, foci.Version, error) {
	data, version, err := volume.ReadObject(ctx, c, bucket, fsformat.CatalogKey, volume.MaxLimitedObject)
	if err != nil {
		return fsformat.Catalog{}, version, err
	}
	catalog, err := fsformat.DecodeCatalog(data)
	return catalog, version, err
}

// requireCatalog is like readCatalog, but explains why a bucket has no catalog.
func requireCatalog(ctx context.Context, c *client.Client, bucket string) (fsformat.Catalog, error) {
	super, err := volume.Superblock(ctx, c, bucket)
	if err != nil {
		return fsformat.Catalog{}, err
	}
	catalog, _, err := readCatalog(ctx, c, bucket)
	switch missing := foci.KindOf(err) == foci.NotFound; {
	case missing && super.Format2:
		err = &foci.Error{Kind: foci.Corrupt, Where: "file system " + bucket, Msg: "the list of snapshots is missing", Fix: "run foci fs check " + bucket}
	case missing:
		err = volume.FormatError(bucket)
	}
	return catalog, err
}

// editSchedule changes the catalog by compare-and-set, and returns the result. It needs no session, because the edit
// function is allowed to change only the schedule and the record of snapshot attempts. If the outcome of a write is
// unknown, edit runs again and may find that its change has already been applied.
func editSchedule(ctx context.Context, c *client.Client, bucket string, edit func(*fsformat.Catalog)) (fsformat.Catalog, error) {
	const maxWrites = 8
	var failure error
	for writes := 0; ; writes++ {
		old, version, err := readCatalog(ctx, c, bucket)
		if err != nil {
			return old, err
		}
		next := old
		if edit(&next); next.Schedule == old.Schedule && next.Attempts == old.Attempts {
			return old, nil
		}
		if writes == maxWrites {
			return old, failure
		}
		next.Edits++
		data := next.Encode()
		_, failure = session(c).Put(ctx, foci.Name{Bucket: bucket, Key: fsformat.CatalogKey}, bytes.NewReader(data), int64(len(data)), client.PutOptions{IfVersion: version})
		if kind := foci.KindOf(failure); kind != foci.PreconditionFailed && kind != foci.OutcomeUnknown {
			return next, failure
		}
	}
}

// ScheduleStatus describes the snapshot schedule of a file system. All counts are zero if the schedule is off.
type ScheduleStatus struct {
	fsformat.Schedule
	// Last is the time of the newest scheduled snapshot.
	Last time.Time `json:"last,omitzero"`
	// Surplus counts the snapshots that an earlier schedule retained but the current schedule does not. They expire
	// with the next scheduled snapshot.
	Surplus int `json:"surplus"`
	// Error says why the current snapshot is missing, and may contain arbitrary bytes. Failing reports that the problem
	// persists.
	Error   string `json:"error,omitempty"`
	Failing bool   `json:"failing"`
}

func scheduleStatus(c *fsformat.Catalog) ScheduleStatus {
	s := ScheduleStatus{
		Schedule: c.Schedule, Surplus: len(c.Snapshots) - len(schedule.Kept(c)),
		Error: c.Attempts.Error, Failing: schedule.Failing(c, time.Now().UnixNano()),
	}
	if s.Failing && s.Error == "" {
		s.Error = "a snapshot has been due for more than " + schedule.Lateness.String()
	}
	for _, taken := range c.Snapshots {
		if taken.Scheduled() {
			s.Last = time.Unix(0, taken.Time)
		}
	}
	return s
}

// Schedule returns a file system's snapshot schedule. It needs the right to read the bucket.
func Schedule(ctx context.Context, c *client.Client, bucket string) (ScheduleStatus, error) {
	catalog, err := requireCatalog(ctx, c, bucket)
	return scheduleStatus(&catalog), err
}

// SetSchedule replaces a file system's snapshot schedule. It needs the rights to read and to write the bucket.
func SetSchedule(ctx context.Context, c *client.Client, bucket string, s fsformat.Schedule) (ScheduleStatus, error) {
	if !s.Valid() {
		return ScheduleStatus{}, foci.Errorf(foci.Invalid, "a schedule can keep at most %d snapshots, at intervals of at least %v", fsformat.MaxSnapshots, fsformat.MinInterval)
	}
	if _, err := requireCatalog(ctx, c, bucket); err != nil {
		return ScheduleStatus{}, err
	}
	if err := volume.RefuseReplica(ctx, c, bucket); err != nil {
		return ScheduleStatus{}, err
	}
	catalog, err := editSchedule(ctx, c, bucket, func(catalog *fsformat.Catalog) {
		if catalog.Schedule != s {
			catalog.Schedule, catalog.Attempts = s, fsformat.Attempts{Since: time.Now().UnixNano()}
		}
	})
	return scheduleStatus(&catalog), err
}

// SnapshotStatus summarizes the snapshots of a file system.
type SnapshotStatus struct {
	Count    int            `json:"count"`
	Newest   time.Time      `json:"newest,omitzero"`
	Schedule ScheduleStatus `json:"schedule"`
	Damaged  bool           `json:"damaged,omitempty"` // Damaged reports that the list of snapshots cannot be read.
}

// snapshotStatus returns nil for a file system of format 1.
func snapshotStatus(ctx context.Context, c *client.Client, bucket string) (*SnapshotStatus, error) {
	catalog, _, err := readCatalog(ctx, c, bucket)
	switch foci.KindOf(err) {
	case foci.NotFound:
		return nil, nil
	case foci.Corrupt:
		return &SnapshotStatus{Damaged: true}, nil
	}
	s := &SnapshotStatus{Schedule: scheduleStatus(&catalog)}
	for _, taken := range catalog.Visible() {
		s.Count, s.Newest = s.Count+1, time.Unix(0, taken.Time)
	}
	return s, err
}

// fileSystems returns the file system buckets that can be read.
func fileSystems(l *layout.Layout) (names []string) {
	for name, b := range l.Buckets {
		if b.FileSystem && b.Creating == nil {
			names = append(names, name)
		}
	}
	return names
}

// FailingSchedules returns the reason for each failing schedule, by file system. It skips the file systems that the
// client may not read, and returns a partial result together with an error.
func FailingSchedules(ctx context.Context, c *client.Client, l *layout.Layout) (failing map[string]string, failure error) {
	failing = map[string]string{}
	for _, name := range fileSystems(l) {
		switch s, err := snapshotStatus(ctx, c, name); {
		case s == nil || foci.KindOf(err) == foci.Denied:
		case err != nil:
			failure = err
		case s.Damaged:
			failing[name] = "the list of snapshots is damaged"
		case s.Schedule.Failing:
			failing[name] = s.Schedule.Error
		}
	}
	return failing, failure
}
