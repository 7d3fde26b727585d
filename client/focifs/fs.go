package focifs

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/diskcache"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// Causes of the errors of [Create] and [Open]. Test for them with [errors.Is].
var (
	// ErrExists means that the bucket already holds a file system.
	ErrExists = volume.ErrExists
	// ErrNotFileSystem means that the bucket does not exist or is an ordinary bucket.
	ErrNotFileSystem = volume.ErrNotFileSystem
	// ErrNoSnapshot means that the file system has no snapshot with the name Options.Snapshot.
	ErrNoSnapshot = volume.ErrNoSnapshot
)

// Owner is a numeric user and group.
type Owner struct{ UID, GID uint32 }

// orProcess returns the owner, or the effective user and group of the process if o is nil. Windows
// has no such numbers, so they are 0 there.
func (o *Owner) orProcess() Owner {
	if o != nil {
		return *o
	}
	return Owner{uint32(max(os.Geteuid(), 0)), uint32(max(os.Getegid(), 0))}
}

// CreateOptions configure a new file system. The zero value of each field selects its default.
type CreateOptions struct {
	// Groups store the file system. The default is the cluster's default groups.
	Groups []foci.Group
	// Replicas replaces Groups in a cluster with automatic placement.
	Replicas int
	// Erasure is an erasure code such as "4+2", or client.ErasureOff. The default is as for a bucket; see [client.BucketOptions].
	Erasure string
	// AcceptLowerRedundancy must be set to use a code with one parity shard.
	AcceptLowerRedundancy bool
	// Quota limits the file system's bucket. The default is no limit.
	Quota *client.Quota
	// LeaseTTL is how long a dead mount can block the other mounts. The default is 10 s.
	LeaseTTL time.Duration
	// TrashGrace is how long a deleted file stays readable for other mounts that have it open. The
	// default is 10 minutes.
	TrashGrace time.Duration
	// Mode has the permissions of the root directory. The default is 0o755.
	Mode fs.FileMode
	// Owner owns the root directory. The default is the user and group of the process.
	Owner *Owner
	// Encryption names the master key that encrypts the content and the file names at rest. The default is
	// no encryption.
	Encryption client.Encryption
}

// Create makes an empty file system in a new bucket. It requires administrator rights. If it is
// interrupted, call it again.
func Create(ctx context.Context, c *client.Client, name string, o CreateOptions) error {
	owner := o.Owner.orProcess()
	return volume.Create(ctx, c, name, volume.CreateOptions{
		Groups: o.Groups, Replicas: o.Replicas, Quota: o.Quota, Encryption: o.Encryption, TTL: o.LeaseTTL, Grace: o.TrashGrace,
		Mode: unixPerm(o.Mode), UID: owner.UID, GID: owner.GID, Erasure: o.Erasure, AcceptLowerRedundancy: o.AcceptLowerRedundancy,
	})
}

// Options configure an [FS]. The zero value of each field selects its default.
type Options struct {
	// ReadOnly makes every change fail with EROFS. It is required if the credential may only read
	// the bucket. See [Lock] for the locks of a read-only FS.
	ReadOnly bool
	// Snapshot is the name of a snapshot to open instead of the current files. It implies ReadOnly. If the
	// snapshot is removed, operations start to fail with ESTALE.
	Snapshot string
	// Subdir is the path of a directory, such as "users/ann", that becomes the root of the FS. The path must
	// not contain symbolic links. The FS follows the directory if another mount renames it.
	Subdir string
	// AttrTimeout is how long cached attributes and names are used. The default is 1 s, and
	// [client.Off] disables this cache.
	AttrTimeout time.Duration
	// MaxStale is how old any result may be, so that opening a cached file needs no request. It requires ReadOnly, and
	// cannot be combined with AttrTimeout or Snapshot. By default, each open sees the current file.
	MaxStale time.Duration
	// CacheBytes limits the cache of file content. The default is 256 MiB.
	CacheBytes int64
	// DiskCache is a local directory that caches file content as it is read. The cache survives restarts. It needs
	// Linux. The programs and mounts of one user may share the directory. The default is no disk cache.
	DiskCache string
	// DiskCacheBytes limits the space of DiskCache. The default is 10 GiB.
	DiskCacheBytes int64
	// DiskCacheEncrypted lets DiskCache keep encrypted content, as plaintext.
	DiskCacheEncrypted bool
	// MaxDirty is how many written bytes may wait to be stored before writers block. The default is
	// 64 MiB.
	MaxDirty int64
	// WriteBack lets [File.Close] and the other calls return before their changes are durable, which is much faster
	// for small files. A crash then loses about the last 100 ms of changes, unless they were synced.
	WriteBack bool
	// SyncClose selects the default, in which [File.Close] waits until the file is durable. It cannot be combined with WriteBack.
	SyncClose bool
	// Owner owns the files that the FS creates. The default is the user and group of the process.
	Owner *Owner
	// Logger receives messages for operators. If it is nil, nothing is logged.
	Logger *slog.Logger

	offline
}

// offline lets Foci's own commands open a file system in a backup.
type offline = volume.Offline

// FS is an open file system. It is safe for concurrent use and must be closed.
type FS struct {
	*mounted
	ctx context.Context
}

// mounted is the state that the views of a file system share.
type mounted struct {
	volume *volume.Volume
	owner  Owner
	// lockOwners counts the opened files. Each file uses its number as the owner ID of its locks.
	lockOwners atomic.Uint64
}

var (
	_ fs.StatFS     = (*FS)(nil)
	_ fs.ReadDirFS  = (*FS)(nil)
	_ fs.ReadFileFS = (*FS)(nil)
	_ fs.ReadLinkFS = (*FS)(nil)
)

// Open opens the file system in a bucket. The context limits only this call. Close the FS before
// the client.
func Open(ctx context.Context, c *client.Client, name string, o Options) (*FS, error) {
	if o.MaxStale != 0 && (o.AttrTimeout != 0 || o.Snapshot != "") {
		return nil, foci.Errorf(foci.Invalid, "the option MaxStale excludes AttrTimeout and Snapshot")
	}
	if o.WriteBack && o.SyncClose {
		return nil, foci.Errorf(foci.Invalid, "WriteBack and SyncClose cannot both be set")
	}
	cache, err := o.openDiskCache()
	if err != nil {
		return nil, err
	}
	v, err := volume.Open(ctx, c, name, volume.Options{
		ReadOnly: o.ReadOnly, AttrTimeout: o.AttrTimeout, MaxStale: o.MaxStale, CacheBytes: o.CacheBytes, MaxDirty: o.MaxDirty,
		WriteBack: o.WriteBack, Snapshot: o.Snapshot, Subdir: o.Subdir, Logger: o.Logger, DiskCache: cache,
		Offline: o.offline,
	})
	if err != nil {
		cache.Close()
		return nil, err
	}
	return &FS{&mounted{volume: v, owner: o.Owner.orProcess()}, context.Background()}, nil
}

// openDiskCache returns nil if the options select no disk cache.
func (o *Options) openDiskCache() (*diskcache.Cache, error) {
	switch {
	case o.DiskCache != "":
		return diskcache.Open(diskcache.Options{Dir: o.DiskCache, Size: o.DiskCacheBytes, Encrypted: o.DiskCacheEncrypted, Logger: o.Logger})
	case o.DiskCacheBytes != 0 || o.DiskCacheEncrypted:
		return nil, foci.Errorf(foci.Invalid, "the options DiskCacheBytes and DiskCacheEncrypted need DiskCache")
	}
	return nil, nil
}

// WithContext returns a view of the same file system whose operations fail when ctx ends. Files that
// are opened through the view inherit the context. An operation that is interrupted while it waits
// for durability still takes effect. An operation with several steps, such as a large write or RemoveAll, may
// have been done in part. Closing a view closes the file system.
func (f *FS) WithContext(ctx context.Context) *FS { return &FS{f.mounted, ctx} }

// Sync waits until all earlier changes through this file system are durable.
func (f *FS) Sync() error {
	return pathError("sync", ".", f.do(func(c *mount.Call) error { return c.Sync(nil) }))
}

// Close stores all changes, releases all locks and closes all files. If the view's context ends
// first, Close returns an error, and the changes since the last sync may be lost. If the disks have no
// space for a file that was closed successfully, Close waits for space.
func (f *FS) Close() error {
	defer f.volume.DiskCache().Close()
	return f.volume.Close(f.ctx)
}

// Space is the capacity of a file system, in bytes.
type Space struct {
	Total int64 // Total is the quota, or the sum of Used and Free if that is less.
	Free  int64 // Free is how much may still be written, given the quota and the disks.
	Used  int64 // Used includes metadata, and deleted files that are still in the trash.
}

// Space returns the capacity of the file system. The result may be about a second old.
func (f *FS) Space() (Space, error) {
	space, err := f.volume.Space(f.ctx)
	return Space(space), pathError("statfs", ".", err)
}

// do runs one operation of the volume, unless the context has ended.
func (f *FS) do(op func(c *mount.Call) error) error {
	if err := f.ctx.Err(); err != nil {
		return err
	}
	return f.volume.Do(f.ctx, op)
}

// cause translates an internal error to the error that callers see.
func cause(err error) error {
	if errno, ok := err.(mount.Errno); ok {
		return volume.Errno(errno)
	}
	if errors.Is(err, volume.ErrClosed) {
		return fs.ErrClosed
	}
	return err
}

func pathError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: name, Err: cause(err)}
}

func linkError(op, oldname, newname string, err error) error {
	if err == nil {
		return nil
	}
	return &os.LinkError{Op: op, Old: oldname, New: newname, Err: cause(err)}
}
