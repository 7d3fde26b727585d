package fsadmin

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
)

const (
	// snapshotPatience limits the wait for a session or a snapshot, in addition to the waits for silent and slow mounts.
	snapshotPatience = 2 * time.Minute
	// sessionEndTimeout limits the attempt to end a session. If the attempt fails, the session expires.
	sessionEndTimeout = 5 * time.Second
)

// withSession calls f with a writable volume. The list of mounts shows the purpose argument in place of a mount point.
func withSession(ctx context.Context, c *client.Client, bucket, purpose string, f func(*volume.Volume) error) error {
	opening, cancel := context.WithTimeout(ctx, snapshotPatience)
	defer cancel()
	v, err := volume.Open(opening, c, bucket, volume.Options{Path: purpose, Limited: purpose == schedulerPurpose, Patient: true})
	if foci.KindOf(err) == foci.Denied {
		return &foci.Error{
			Kind: foci.Denied, Where: "file system " + bucket, Msg: "changing snapshots needs the rights to read and to write the bucket",
			Fix: "pass a credential with those rights, with --credential",
		}
	}
	if err != nil {
		return err
	}
	err = f(v)
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), sessionEndTimeout)
	defer cancel()
	_ = v.Close(closing) // The session has changed no files.
	return err
}

func takeSnapshot(ctx context.Context, v *volume.Volume, r mount.SnapshotRequest) (mount.SnapshotResult, error) {
	// MaxPause extends both the wait for a slow mount and the last attempt.
	ctx, cancel := context.WithTimeout(ctx, snapshotPatience+v.MountWait()+2*r.MaxPause)
	defer cancel()
	return v.TakeSnapshot(ctx, r)
}

// CreateSnapshot runs [volume.Volume.TakeSnapshot] in a session of its own.
func CreateSnapshot(ctx context.Context, c *client.Client, bucket string, r mount.SnapshotRequest) (s mount.SnapshotResult, err error) {
	err = withSession(ctx, c, bucket, "(foci fs snapshot create)", func(v *volume.Volume) (err error) {
		s, err = takeSnapshot(ctx, v, r)
		return err
	})
	return s, err
}

// RemoveSnapshots runs [volume.Volume.RemoveSnapshots] in a session of its own.
func RemoveSnapshots(ctx context.Context, c *client.Client, bucket string, names ...string) error {
	return withSession(ctx, c, bucket, "(foci fs snapshot rm)", func(v *volume.Volume) error { return v.RemoveSnapshots(ctx, names...) })
}

// Snapshot describes a named snapshot. Its sizes count one replica, and exclude the data that the live files use.
type Snapshot struct {
	Name      string    `json:"name"`
	Created   time.Time `json:"created"`
	Scheduled bool      `json:"scheduled"`
	// Exclusive counts the bytes that only this snapshot holds, and Shared counts the bytes that it shares with other
	// snapshots.
	Exclusive int64 `json:"exclusive_bytes"`
	Shared    int64 `json:"shared_bytes"`
}

// Snapshots lists the snapshots of a file system, oldest first. It needs only the right to read the bucket. The sizes
// are approximate while files change, and leave out damaged objects.
func Snapshots(ctx context.Context, c *client.Client, bucket string) ([]Snapshot, error) {
	catalog, err := requireCatalog(ctx, c, bucket)
	if catalog.Snapshots = catalog.Visible(); err != nil || len(catalog.Snapshots) == 0 {
		return nil, err
	}
	h := newHeldSpace(c, bucket)
	h.catalog = catalog
	for _, s := range catalog.Snapshots {
		h.result = append(h.result, Snapshot{Name: s.Name, Created: time.Unix(0, s.Time), Scheduled: s.Scheduled()})
	}
	if err := h.countGarbage(ctx); err != nil {
		return nil, err
	}
	if err := h.countSavedPages(ctx); err != nil {
		return nil, err
	}
	return h.result, nil
}
