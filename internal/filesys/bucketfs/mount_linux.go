package bucketfs

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sync/semaphore"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/filesys/calltrace"
	"github.com/foci-store/foci/internal/filesys/diskcache"
)

// Options configure a mount. The zero value selects the defaults.
type Options struct {
	// AttrTimeout is how long the kernel may cache the result of a lookup. Zero means one second, and a
	// negative value disables caching.
	AttrTimeout time.Duration
	// MaxStale, if not 0, lets an open return a version that was replaced up to that long ago. It replaces AttrTimeout.
	MaxStale time.Duration
	// CacheBytes limits the memory for read-ahead of all open files. Zero means DefaultCacheBytes.
	CacheBytes int64
	// DiskCache, if not nil, keeps the content that is read.
	DiskCache *diskcache.Cache
	// MaxInodes is the number of inodes above which the kernel is asked to forget the oldest. Zero means
	// 100,000.
	MaxInodes  int
	AllowOther bool         // AllowOther lets other users access the mount.
	Extra      []string     // Extra lists further mount options for the kernel, such as noexec.
	Logger     *slog.Logger // Logger may be nil.
	// Calls, if not nil, tracks the operations in progress.
	Calls *calltrace.Tracker
	// BeforeServing, if not nil, runs after the kernel has created the mount. It must not access the mount.
	BeforeServing func()
	// Observe, if not nil, is called after each operation.
	Observe func(op string, d time.Duration, errno syscall.Errno)
}

// DefaultCacheBytes is the default of Options.CacheBytes.
const DefaultCacheBytes = 256 << 20

const (
	defaultMaxInodes = 100_000
	maxRead          = 1 << 20
	statfsBlock      = 4096
	// usageTimeout limits statfs, which df and umount call. They should not hang without a quorum.
	usageTimeout = time.Second
)

// Stats holds the counters of a mount.
type Stats struct {
	Inodes     int   // Inodes is the number of files and directories that the kernel knows.
	CacheBytes int64 // CacheBytes is the memory that read-ahead uses.
	ReadBytes  int64 // ReadBytes counts the bytes that were read from the bucket.
	Escaped    int64 // Escaped counts how often a listing showed a key or prefix under an escaped name.
	Retries    int64 // Retries counts the requests that were repeated because the cluster was unavailable.
}

// Mounted is a mounted bucket. The caller unmounts it through the embedded server.
type Mounted struct {
	*fuse.Server
	fs *fileSystem
}

// Stats returns the current counters.
func (m *Mounted) Stats() Stats {
	fs := m.fs
	return Stats{Inodes: fs.inodes.count(), CacheBytes: fs.cached.Load(), ReadBytes: fs.readBytes.Load(), Escaped: fs.escaped.Load(), Retries: fs.retries.Load()}
}

// fileSystem serves the kernel's requests. The kernel refuses all changes, because the mount is
// read-only.
type fileSystem struct {
	fuse.RawFileSystem
	server  *fuse.Server
	session *client.Session
	bucket  string
	opts    Options
	owner   fuse.Owner
	started time.Time // started is the modification time of all directories.

	ctx  context.Context // ctx ends when the file system is unmounted.
	stop context.CancelFunc

	inodes  inodeTable
	files   handles[*file]
	dirs    handles[*directory]
	reopens reopens
	permit  *diskcache.Permit   // permit makes openRecent fail once the mount has lost its rights.
	memory  *semaphore.Weighted // memory limits the bytes that are read ahead.

	usage                               atomic.Pointer[client.Usage] // usage is the last known usage of the bucket.
	unavailable                         atomic.Bool                  // unavailable reports that a wait for the cluster has been logged.
	cached, readBytes, escaped, retries atomic.Int64
	warnedOfEncryption                  sync.Once
}

// Mount mounts a bucket at dir and returns when the mount serves requests.
func Mount(s *client.Session, bucket, dir string, o Options) (*Mounted, error) {
	if err := foci.ValidateBucket(bucket); err != nil {
		return nil, err
	}
	fs := newFileSystem(s, bucket, o)
	options := &fuse.MountOptions{
		FsName: bucket, Name: "foci", AllowOther: o.AllowOther, DirectMount: true,
		Options:  append([]string{"ro", "default_permissions"}, o.Extra...),
		MaxWrite: maxRead, MaxBackground: 64, DisableXAttrs: true, DisableSplice: true,
		ExplicitDataCacheControl: true, // The content of an inode never changes.
		Logger:                   slog.NewLogLogger(fs.opts.Logger.Handler(), slog.LevelDebug),
	}
	server, err := fuse.NewServer(fs, dir, options)
	if err != nil {
		fs.stop()
		return nil, err
	}
	if o.BeforeServing != nil {
		o.BeforeServing()
	}
	go server.Serve()
	go fs.inodes.trim(fs.ctx, server)
	if err := server.WaitMount(); err != nil {
		_ = server.Unmount() // The first error is the cause.
		return nil, err
	}
	return &Mounted{server, fs}, nil
}

func newFileSystem(s *client.Session, bucket string, o Options) *fileSystem {
	o.AttrTimeout = max(cmp.Or(o.MaxStale, o.AttrTimeout, time.Second), 0)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	fs := &fileSystem{
		RawFileSystem: fuse.NewDefaultRawFileSystem(), session: s, bucket: bucket, opts: o,
		owner: fuse.Owner{Uid: uint32(os.Geteuid()), Gid: uint32(os.Getegid())}, started: time.Now(),
		memory: semaphore.NewWeighted(cmp.Or(o.CacheBytes, DefaultCacheBytes)),
	}
	fs.ctx, fs.stop = context.WithCancel(context.Background())
	fs.permit = fs.newPermit(time.Time{}, "access") // Rights apply to whole buckets, so any key will do.
	fs.inodes.init(cmp.Or(o.MaxInodes, defaultMaxInodes))
	fs.usage.Store(new(client.Usage))
	return fs
}

// Init runs before the first request.
func (fs *fileSystem) Init(server *fuse.Server) { fs.server = server }

// OnUnmount ends all background work.
func (fs *fileSystem) OnUnmount() { fs.stop() }

// StatFs reports the bucket's usage, and no free space.
func (fs *fileSystem) StatFs(cancel <-chan struct{}, in *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	return fs.serve("statfs", cancel, in.Pid, func(ctx context.Context) error {
		ctx, stop := context.WithTimeout(ctx, usageTimeout)
		defer stop()
		if u, err := fs.session.Usage(ctx, fs.bucket); err == nil {
			fs.usage.Store(&u)
		}
		u := fs.usage.Load()
		*out = fuse.StatfsOut{Blocks: uint64(u.Bytes+statfsBlock-1) / statfsBlock, Files: uint64(u.Objects), Bsize: statfsBlock, Frsize: statfsBlock, NameLen: maxName}
		return nil
	})
}

// handles maps the kernel's handle numbers to open files or directories.
type handles[T any] struct {
	mu   sync.Mutex
	last uint64
	open map[uint64]T
}

func (h *handles[T]) add(v T) uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.open == nil {
		h.open = map[uint64]T{}
	}
	h.last++
	h.open[h.last] = v
	return h.last
}

func (h *handles[T]) get(fh uint64) T {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.open[fh]
}

func (h *handles[T]) remove(fh uint64) T {
	h.mu.Lock()
	defer h.mu.Unlock()
	v := h.open[fh]
	delete(h.open, fh)
	return v
}
