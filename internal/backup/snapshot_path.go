package backup

import (
	"cmp"
	"context"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// snapshotsDir is the directory in which a mount shows the snapshots.
const snapshotsDir = ".snapshots"

// splitSnapshot splits a clean path of the form .snapshots/NAME/REST in a saved file system. For any other path, it returns
// no snapshot and the whole path.
func splitSnapshot(ctx context.Context, from Source, bucket, path string, unwrap archive.UnwrapFunc) (snapshot, rest string, err error) {
	first, below, _ := strings.Cut(path, "/")
	if first != snapshotsDir {
		return "", path, nil
	}
	v, err := openSavedVolume(ctx, from, bucket, "", unwrap)
	if err != nil {
		return "", "", err
	}
	defer func() { _ = v.Close(ctx) }() // The volume is read-only.
	if hasRootEntry(ctx, v, first) {
		return "", path, nil
	}
	if below == "" {
		return "", "", &foci.Error{
			Kind: foci.Invalid, Where: "file system " + bucket, Msg: "the path " + snapshotsDir + " names no snapshot",
			Fix: "give a path in one snapshot, such as " + snapshotsDir + "/NAME/docs, or restore the whole file system; " +
				"foci backups ls LOCATION " + bucket + " lists the snapshots",
		}
	}
	snapshot, rest, _ = strings.Cut(below, "/")
	return snapshot, cmp.Or(rest, "."), nil
}

// openSavedVolume opens a file system of a backup, or one of its snapshots.
func openSavedVolume(ctx context.Context, from Source, bucket, snapshot string, unwrap archive.UnwrapFunc) (*volume.Volume, error) {
	objects, err := savedFilesOf(from, bucket, unwrap)
	if err != nil {
		return nil, err
	}
	o := volume.Options{CacheBytes: volume.DefaultCacheBytes, Snapshot: snapshot}
	volume.SetOffline(&o, objects)
	return volume.Open(ctx, nil, bucket, o)
}

// hasRootEntry reports whether the root directory may have an entry with the given name. Such an entry hides the
// snapshots, as in a mount.
func hasRootEntry(ctx context.Context, v *volume.Volume, name string) bool {
	return mount.ENOENT != v.Do(ctx, func(c *mount.Call) error {
		_, err := c.Lookup(v.Root(), name)
		return err
	})
}
