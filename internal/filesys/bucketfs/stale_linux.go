package bucketfs

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/filesys/diskcache"
)

// lastOpen holds the cluster's response to the last open of an inode.
type lastOpen struct {
	info  client.Info
	asked time.Time // asked is when that open began. The inode was the object's current version at that time or later.
}

func (t *inodeTable) lastOpen(id uint64) *lastOpen {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[id].opened
}

func (t *inodeTable) setLastOpen(id uint64, o *lastOpen) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.byID[id].opened = o
}

// newPermit returns a permit that fails unless the mount may read a key. The key need not exist, because an open file
// outlives its name.
func (fs *fileSystem) newPermit(asked time.Time, key string) *diskcache.Permit {
	return diskcache.NewPermit(asked, func(ctx context.Context) error {
		_, err := fs.session.Stat(ctx, foci.Name{Bucket: fs.bucket, Key: key})
		return foci.Except(err, foci.NotFound)
	})
}

// openRecent opens an inode without a request to the cluster. It does so if another open within the last
// Options.MaxStale found that the inode was the object's current version. Otherwise it returns nil. The file opens the
// object when a read misses the caches.
func (fs *fileSystem) openRecent(ctx context.Context, id uint64, e *entry) *file {
	last := fs.inodes.lastOpen(id)
	if last == nil || time.Since(last.asked) >= fs.opts.MaxStale || fs.permit.Check(ctx) != nil {
		return nil
	}
	f := &file{fs: fs, size: e.size, entry: entry{e.identity, last.info.Version, last.info.VersionID, e.name}}
	f.ctx, f.cancel = context.WithCancel(fs.ctx)
	f.useDisk(last.info, time.Now())
	return f
}

// openCurrent opens an inode if it is the current version of its object, within Options.MaxStale.
func (fs *fileSystem) openCurrent(ctx context.Context, id uint64, e *entry) (f *file, err error) {
	if f = fs.openRecent(ctx, id, e); f != nil {
		return f, nil
	}
	last := lastOpen{asked: time.Now()}
	if f = fs.openCached(ctx, e); f != nil {
		last.info = f.disk.info
	} else if f, err = fs.openVersion(ctx, e, client.OpenOptions{}); err == nil {
		last.info = f.object.Load().Info()
	}
	if err == nil && fs.opts.MaxStale > 0 {
		fs.inodes.setLastOpen(id, &last)
	}
	return f, err
}
