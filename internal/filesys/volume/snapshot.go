package volume

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Catalog returns the current list of snapshots, which the caller must not modify.
func (v *Volume) Catalog(ctx context.Context) (catalog fsformat.Catalog, err error) {
	err = v.Do(ctx, func(c *mount.Call) (err error) {
		catalog, err = c.Catalog()
		return err
	})
	return catalog, err
}

// ErrMountStalled reports that a running mount did not acknowledge a freeze.
var ErrMountStalled = errors.New("a mount has not stored its changes")

// CreateSnapshot is a short form of [Volume.TakeSnapshot]. If the name is empty, the snapshot is temporary.
func (v *Volume) CreateSnapshot(ctx context.Context, name string) (fsformat.Snapshot, error) {
	r := mount.SnapshotRequest{Name: name}
	if name == "" {
		r.Kind = mount.Temporary
	}
	result, err := v.TakeSnapshot(ctx, r)
	return result.Snapshot, err
}

// TakeSnapshot pauses all mounts and takes a snapshot. Its errors wrap those of [mount.Call.CreateSnapshot]. If ctx
// ends first, the snapshot may still be taken.
func (v *Volume) TakeSnapshot(ctx context.Context, r mount.SnapshotRequest) (mount.SnapshotResult, error) {
	var result mount.SnapshotResult
	if err := v.Do(ctx, func(c *mount.Call) error { return c.CreateSnapshot(r, &result) }); err != nil {
		return mount.SnapshotResult{}, v.snapshotError(r.Name, err)
	}
	return result, nil
}

// MountWait returns how long a snapshot with the default limits may wait for silent and slow mounts.
func (v *Volume) MountWait() time.Duration {
	ttl := v.Superblock().TTL
	return 3*ttl + mount.SilenceLimit(ttl) + mount.DefaultFreezePatience
}

// RemoveSnapshots removes snapshots and frees their space. It removes nothing if one of the names does not exist.
func (v *Volume) RemoveSnapshots(ctx context.Context, names ...string) error {
	catalog, err := v.Catalog(ctx)
	if err != nil {
		return v.snapshotError("", err)
	}
	if catalog.Generation == 0 {
		return FormatError(v.store.bucket)
	}
	var generations []fsformat.Generation
	for _, name := range names {
		s := catalog.Named(name)
		if s == nil {
			return v.snapshotError(name, mount.ENOENT)
		}
		generations = append(generations, s.Generation)
	}
	if err := v.Do(ctx, func(c *mount.Call) error { return c.RemoveSnapshot(generations...) }); err != nil {
		return v.snapshotError("", err)
	}
	if err := v.Do(ctx, (*mount.Call).FreeSnapshots); err != nil {
		return fmt.Errorf("the snapshots are removed, and the nodes will free the rest of their space: %w", err)
	}
	return nil
}

// FormatError returns the error for using snapshots in a file system of format 1.
func FormatError(bucket string) error {
	return &foci.Error{
		Kind: foci.Invalid, Where: "file system " + bucket, Msg: "has format 1, which does not support snapshots",
		Fix: "wait until the nodes have upgraded the file system, which needs free space; their logs give the cause of a delay",
		Err: foci.Cause(errors.Join(mount.EOPNOTSUPP, errors.ErrUnsupported)),
	}
}

// snapshotError explains why a snapshot was not created or removed. The result also matches the platform's errno.
func (v *Volume) snapshotError(name string, err error) error {
	bucket, cause := v.store.bucket, errors.Join(err, Errno(err))
	e := &foci.Error{Kind: foci.Invalid, Where: "file system " + bucket}
	switch name = foci.Clip(name); err {
	case mount.EOPNOTSUPP:
		return FormatError(bucket)
	case mount.EINVAL:
		e.Msg = fmt.Sprintf("%q is not a valid snapshot name", name)
		e.Fix = fmt.Sprintf("use a file name of up to %d bytes that does not start with %q", fsformat.MaxName, fsformat.ScheduledPrefix)
	case mount.EEXIST:
		e.Msg, e.Fix = fmt.Sprintf("snapshot %q already exists", name), "use another name, or remove the snapshot with foci fs snapshot rm"
	case mount.ENOENT:
		cause = errors.Join(cause, ErrNoSnapshot)
		e.Kind, e.Msg, e.Fix = foci.NotFound, fmt.Sprintf("has no snapshot %q", name), "list the snapshots with foci fs snapshot ls "+bucket
	case mount.EMLINK:
		e.Kind, e.Msg, e.Fix = foci.TooLarge, fmt.Sprintf("has reached the limit of %d snapshots", fsformat.MaxSnapshots), "remove some with foci fs snapshot rm"
	case mount.EDQUOT:
		e.Kind, e.Msg = foci.TooLarge, "no snapshot was taken, because the files and their snapshots exceed the quota by more than half"
		e.Fix = "remove snapshots with foci fs snapshot rm " + bucket + " SNAPSHOT, or raise the quota with foci bucket set " + bucket + " --quota-bytes SIZE"
	case mount.ENOSPC:
		e.Kind, e.Msg, cause = foci.Busy, "no snapshot was taken, because a mount has no space for its changes", errors.Join(cause, ErrMountStalled)
		e.Fix = "remove snapshots, delete files through that mount, or add space"
	case mount.EAGAIN:
		e.Kind, e.Msg, cause = foci.Busy, "no snapshot was taken, because a mount did not store its changes in time", errors.Join(cause, ErrMountStalled)
		e.Fix = "try again with a longer --max-pause, or lower the --max-dirty of the mounts that have a slow network; foci fs stat " + bucket + " lists the mounts"
	case mount.EIO:
		e.Kind, e.Msg, e.Fix = foci.Corrupt, "the list of snapshots, a session or a journal is damaged", "run foci fs check "+bucket
	case context.DeadlineExceeded:
		e.Kind, e.Msg = foci.OutcomeUnknown, "timed out while changing the snapshots"
		e.Fix = "run foci fs snapshot ls " + bucket + " to see the result, and foci node ls to see which nodes are down"
	default:
		return err
	}
	e.Err = foci.Cause(cause)
	return e
}
