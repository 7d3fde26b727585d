package fsexport

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	// callTimeout limits each call of the mount's state machine, which would otherwise wait forever for a quorum.
	callTimeout = 20 * time.Second
	// maxHeldPages limits the pages that waiting calls keep in memory, beyond the page cache.
	maxHeldPages = 64
	// rateFactor multiplies the request rate limits of a limited volume, because the default limits are meant for
	// background work.
	rateFactor = 10
)

// fileSystem is an open file system.
type fileSystem struct {
	name   string
	client *client.Client
	volume *volume.Volume
	pages  *semaphore.Weighted // pages enforces maxHeldPages.
	// versions holds object versions. The volume is out of date once any of these objects changes.
	versions map[string]foci.Version
}

func openFileSystem(ctx context.Context, c *client.Client, name string, log *slog.Logger) (*fileSystem, error) {
	fs := &fileSystem{name: name, client: c, pages: semaphore.NewWeighted(maxHeldPages), versions: map[string]foci.Version{}}
	// For a mirror's destination, a volume keeps showing the snapshot that was newest when the volume was opened.
	var err error
	for _, key := range [...]string{volume.ReplicaKey, fsformat.CatalogKey} {
		if fs.versions[key], err = volume.ObjectVersion(ctx, c, name, key); err != nil {
			return nil, err
		}
	}
	fs.volume, err = volume.Open(ctx, c, name, volume.Options{ReadOnly: true, Limited: true, RateFactor: rateFactor, Logger: log})
	switch kind := foci.KindOf(err); {
	case errors.Is(err, volume.ErrNoSnapshot):
		return nil, unavailable("the export's file system is the destination of a mirror, and has no snapshot", "wait for the first copy")
	case kind == foci.NotFound:
		return nil, unavailable("the export's file system does not exist", "restore the file system, or remove the export")
	case kind == foci.Invalid:
		return nil, unavailable("a node cannot open the export's file system: "+err.Error(), "")
	case err != nil:
		return nil, err
	}
	if !fs.volume.IsSnapshot() {
		clear(fs.versions)
	}
	fs.versions[fsformat.SuperKey] = fs.volume.Incarnation()
	return fs, nil
}

func (fs *fileSystem) close() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()                 // A read-only volume has nothing to store, so Close need not wait.
	_ = fs.volume.Close(ctx) // never fails for a read-only volume
}

// isCurrent reports whether the volume still works, and shows what a new volume would show. The mount's state machine
// cannot decide this, because a restored file system has the same ID as the file system that was backed up.
func (fs *fileSystem) isCurrent(ctx context.Context) (bool, error) {
	stopped := fs.volume.DoCancel(nil, func(c *mount.Call) error {
		if err := c.Ready(); err != mount.ErrWait && err != mount.EACCES {
			return err
		}
		return nil
	})
	if stopped != nil {
		return false, nil
	}
	for key, opened := range fs.versions {
		if version, err := volume.ObjectVersion(ctx, fs.client, fs.name, key); err != nil || version != opened {
			return false, err
		}
	}
	return true, nil
}

// do runs one call of the mount's state machine. The call sees all changes that were committed before it began. The
// pages argument is the number of pages that the call waits for.
func (fs *fileSystem) do(ctx context.Context, pages int, f func(c *mount.Call) error) error {
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := fs.pages.Acquire(limited, int64(pages))
	if err == nil {
		defer fs.pages.Release(int64(pages))
		err = fs.volume.Do(limited, func(c *mount.Call) error {
			c.Fresh()
			return f(c)
		})
	}
	switch {
	case err == nil || err != limited.Err():
		return err
	case ctx.Err() != nil:
		return canceled(ctx)
	}
	return foci.Errorf(foci.Stalled, "file system %s did not respond within %v; check the cluster with foci status", fs.name, callTimeout)
}

// explain converts the error numbers that the operations do not handle.
func (fs *fileSystem) explain(err error) error {
	errno, ok := err.(mount.Errno)
	switch {
	case !ok:
		return err
	case errno == mount.EACCES:
		return foci.Errorf(foci.Denied, "the credential may not read file system %s", fs.name)
	}
	return &foci.Error{Kind: foci.Corrupt, Where: "file system " + fs.name, Msg: "an object is damaged", Err: err, Fix: "run foci fs check " + fs.name}
}
