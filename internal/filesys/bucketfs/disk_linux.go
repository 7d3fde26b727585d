package bucketfs

import (
	"context"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/filesys/diskcache"
)

// diskState is what an open file needs to use the disk cache.
type diskState struct {
	info   client.Info
	permit *diskcache.Permit // permit confirms that the mount may still read the object.
	// content is the whole object if it fits in one slot. Opening an object from the cluster keeps the same amount of
	// content in memory. A small file therefore stays readable after its version has been reclaimed, whether it was
	// opened from the disk cache or from the cluster.
	content []byte

	mu        sync.Mutex // guards the fields below
	examined  bool       // examined reports whether encrypted is known.
	encrypted bool
}

// useDisk lets a file use the disk cache, if the mount has one. The request for info began at the given time.
func (f *file) useDisk(info client.Info, asked time.Time) {
	if f.fs.opts.DiskCache == nil {
		return
	}
	f.disk = &diskState{info: info, permit: f.fs.newPermit(asked, info.Name.Key)}
}

// key returns the key of the entry that has the byte at an offset, and the byte's position in that entry.
func (d *diskState) key(off int64) (diskcache.Key, int) {
	i := &d.info
	return diskcache.NewKey(
		"object", i.Name.Bucket, i.Name.Key, i.Version.String(), i.Written.String(), string(i.VersionID), string(i.Meta),
		strconv.FormatInt(i.Size, 10), strconv.FormatInt(off/diskcache.MaxEntry, 10),
	), int(off % diskcache.MaxEntry)
}

// mayCache reports whether content is allowed in the disk cache. All objects of a bucket with a default encryption
// count as encrypted, including the objects that are older than the default.
func (fs *fileSystem) mayCache(encrypted bool) bool {
	if fs.opts.DiskCache == nil {
		return false
	}
	if fs.opts.DiskCache.Admits(encrypted || !fs.session.Client().Bucket(fs.bucket).Encryption.IsZero()) {
		return true
	}
	fs.warnedOfEncryption.Do(func() { fs.opts.Logger.Warn(diskcache.EncryptedWarning) })
	return false
}

// mayRead reports whether the file may look for its content in the disk cache.
func (f *file) mayRead() bool {
	return f.disk != nil && !f.disk.info.Encryption.Customer && f.fs.mayCache(!f.disk.info.Encryption.IsZero())
}

// mayStore is like mayRead for adding content. It also sends requests to detect encrypted appends to a plain object.
func (f *file) mayStore(ctx context.Context) (bool, error) {
	d := f.disk
	d.mu.Lock()
	examined, encrypted := d.examined, d.encrypted
	d.mu.Unlock()
	if !examined && !f.fs.opts.DiskCache.Admits(true) {
		object, err := f.opened(ctx)
		if err != nil {
			return false, err
		}
		e, err := object.ContentEncryption(ctx)
		if err != nil {
			return false, err
		}
		encrypted = !e.IsZero()
		d.mu.Lock()
		d.examined, d.encrypted = true, encrypted
		d.mu.Unlock()
	}
	return f.fs.mayCache(encrypted), nil
}

// openCached opens e if e is still the current version of its object and the disk cache has its first slot. Otherwise
// openCached returns nil. Unlike opening the object in the cluster, it transfers no content.
func (fs *fileSystem) openCached(ctx context.Context, e *entry) *file {
	if e.size == 0 || !fs.mayCache(false) {
		return nil
	}
	asked := time.Now()
	info, err := fs.session.Stat(ctx, foci.Name{Bucket: fs.bucket, Key: e.key})
	if err != nil || info.Written != e.written || info.Size != e.size {
		return nil
	}
	f := &file{fs: fs, size: e.size, entry: entry{e.identity, info.Version, info.VersionID, e.name}}
	f.useDisk(info, asked)
	if !f.mayRead() {
		return nil
	}
	key, _ := f.disk.key(0)
	size := int(min(e.size, diskcache.SlotSize))
	first := fs.opts.DiskCache.Get(key, 0, size, size)
	if first == nil {
		return nil
	}
	if e.size <= diskcache.SlotSize {
		f.disk.content = first.B
	} else {
		first.Free()
	}
	f.ctx, f.cancel = context.WithCancel(fs.ctx)
	return f
}

// opened returns the file's object. For a file from openCached, it opens the object at the first cache miss.
func (f *file) opened(ctx context.Context) (*client.Object, error) {
	if object := f.object.Load(); object != nil {
		return object, nil
	}
	other, err := f.fs.openVersion(ctx, &f.entry, client.OpenOptions{})
	if err == syscall.ESTALE {
		other, err = f.fs.openVersion(ctx, &f.entry, f.entry.selection())
	}
	if err != nil {
		return nil, err
	}
	if f.object.CompareAndSwap(nil, other.object.Load()) {
		context.AfterFunc(f.ctx, other.cancel)
	} else {
		other.cancel()
	}
	return f.object.Load(), nil
}

// load fills p from the disk cache or from the cluster. The range lies within one block.
func (f *file) load(ctx context.Context, p []byte, off int64) error {
	if f.disk != nil && f.disk.content != nil {
		copy(p, f.disk.content[off:])
		return nil
	}
	if !f.mayRead() || f.disk.permit.Check(ctx) != nil {
		return f.fetch(ctx, p, off)
	}
	cache := f.fs.opts.DiskCache
	key, at := f.disk.key(off)
	start, end := diskcache.Align(at, at+len(p))
	data := cache.Get(key, start, at+len(p), end)
	if data == nil {
		from := off - int64(at-start)
		data = buffer.Tight(int(min(int64(end-start), f.size-from)))
		if err := f.fetch(ctx, data.B, from); err != nil {
			return err
		}
		if ok, _ := f.mayStore(ctx); ok { // The read succeeds even if the encryption stays unknown.
			cache.Put(key, start, data.B)
		}
	}
	copy(p, data.B[at-start:])
	data.Free()
	return nil
}

// Ioctl serves [diskcache.WarmCommand].
func (fs *fileSystem) Ioctl(cancel <-chan struct{}, in *fuse.IoctlIn, request []byte, _ *fuse.IoctlOut, response []byte) fuse.Status {
	return fs.serve("ioctl", cancel, in.Pid, func(ctx context.Context) error {
		return fs.opts.DiskCache.ServeWarm(in.Cmd, request, response, func(w *diskcache.Warming) error {
			if in.Flags&fuse.IOCTL_DIR != 0 {
				return syscall.EISDIR
			}
			return fs.files.get(in.Fh).warm(ctx, w)
		})
	})
}

// warm copies a range into the disk cache, unless the cache has the range.
func (f *file) warm(ctx context.Context, w *diskcache.Warming) error {
	size := min(f.size-w.Offset, diskcache.WarmStep)
	if size <= 0 {
		return nil
	}
	cache, allowed := f.fs.opts.DiskCache, f.mayRead()
	key, _ := f.disk.key(w.Offset)
	if allowed && cache.Probe(w, key, 0, int(size)) {
		return nil
	}
	if allowed {
		if err := f.fs.retry(ctx, func() (err error) {
			allowed, err = f.mayStore(ctx)
			return err
		}); err != nil {
			return err
		}
	}
	if !allowed {
		w.Encrypted += size
		return nil
	}
	data := buffer.Tight(int(size))
	if err := f.fetch(ctx, data.B, w.Offset); err != nil {
		return err
	}
	cache.Fill(ctx, w, key, 0, data.B)
	data.Free()
	return nil
}
