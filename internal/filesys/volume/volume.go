package volume

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/diskcache"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// The defaults of [Options].
const (
	DefaultAttrTimeout = time.Second
	DefaultCacheBytes  = 256 << 20
)

// MaxStaleLimit is the largest Options.MaxStale.
const MaxStaleLimit = 365 * 24 * time.Hour

// Options configure a Volume. The zero value of each field selects its default.
type Options struct {
	// ReadOnly makes every change fail with EROFS. A read-only volume writes nothing to the bucket before its first lock.
	ReadOnly bool
	// Snapshot is the name of a snapshot to show instead of the current files. It implies ReadOnly.
	Snapshot string
	// Subdir is the path of the directory that [Volume.Root] returns. See [CheckSubdir].
	Subdir string
	// AttrTimeout is how long attributes and directory entries are used without revalidation. A
	// negative value disables this caching.
	AttrTimeout time.Duration
	// MaxStale is how old any result may be, so that opening a cached file needs no request. It requires ReadOnly, and
	// replaces AttrTimeout.
	MaxStale time.Duration
	// CacheBytes limits the block cache.
	CacheBytes int64
	// DiskCache, if not nil, also keeps the content that is read. Close it after the volume.
	DiskCache *diskcache.Cache
	// MaxDirty is how many written bytes may wait to be stored before writers block.
	MaxDirty int64
	// WriteBack is as in [mount.Config].
	WriteBack bool
	// Limited protects a node from malicious objects, which anyone who can write to the bucket could store. It bounds
	// the volume's memory, CPU time and request rate. The volume stops if the objects exceed a limit, or if they make
	// the machine panic.
	Limited bool
	// RateFactor multiplies the request rates of a limited volume. The default is 1.
	RateFactor int64
	// Patient is as in [mount.Config]. Set it unless the volume serves the file operations of programs.
	Patient bool
	// Path is the mount point, which administrators see in the list of sessions. A command or a node gives its purpose
	// in parentheses instead; see [fsformat.Session.IsMount].
	Path string
	// Logger receives messages for operators. If it is nil, nothing is logged.
	Logger *slog.Logger
	// Offline replaces the cluster with a copy of the file system.
	Offline
}

// Volume is an open file system. It is safe for concurrent use.
type Volume struct {
	super    fsformat.Superblock
	readOnly bool
	limited  bool
	budget   budget
	log      *slog.Logger
	started  time.Time // started is the origin of the machine's monotonic time.
	store    *store
	blocks   *blockCache
	spares   spareBlocks
	space    *spacePoller
	views    viewPool
	vouched  atomic.Bool // vouched reports that a view has passed vouchForView.
	scope

	// ctx ends when the volume stops. Its cause is the error that calls return from then on.
	ctx        context.Context
	stop       context.CancelCauseFunc
	goroutines sync.WaitGroup
	work       chan struct{} // work is the channel that tells the loop to run the machine.
	closeOnce  wait.Once
	closeErr   error

	mu      sync.Mutex // guards the fields below
	machine *mount.Machine
	stopped bool          // stopped reports that the machine must not be used any more.
	final   mount.Stats   // final has the statistics of the stopped machine.
	ran     chan struct{} // ran is a channel that is closed after the machine's next run. It is nil if no call is waiting.
	timer   *time.Timer
	wake    time.Duration // wake is when the timer fires, or 0 if it is not set.
}

// Open opens the file system in a bucket. The context limits only the call. Close the volume before
// the client.
func Open(ctx context.Context, c *client.Client, bucket string, o Options) (*Volume, error) {
	if o.CacheBytes < 0 || o.MaxDirty < 0 {
		return nil, foci.Errorf(foci.Invalid, "cache size %d, dirty limit %d: want more than 0, or 0 for the default", o.CacheBytes, o.MaxDirty)
	}
	if o.MaxStale < 0 || o.MaxStale > MaxStaleLimit || o.MaxStale > 0 && !o.ReadOnly {
		return nil, foci.Errorf(foci.Invalid, "maximum staleness %v: want up to %v for a read-only file system, and otherwise 0", o.MaxStale, MaxStaleLimit)
	}
	if err := CheckSubdir(o.Subdir); err != nil {
		return nil, err
	}
	if o.objects != nil {
		return openOffline(ctx, bucket, o)
	}
	asked := time.Now()
	super, info, err := readSuperblock(ctx, c, bucket)
	if err != nil {
		return nil, err
	}
	if o.Limited && (super.TTL < MinTTL || super.TTL > MaxTTL) { // A short TTL would keep the node busy, and a long TTL could overflow the timers.
		return nil, foci.Errorf(foci.Invalid, "file system %s has a lease TTL of %v, but the nodes need %v to %v", bucket, super.TTL, MinTTL, MaxTTL)
	}
	snapshot, err := snapshotToShow(ctx, c, bucket, &super, &o)
	if err != nil {
		return nil, err
	}
	o.ReadOnly = o.ReadOnly || snapshot != 0
	s := newStore(c, bucket, info.Version, o.Logger)
	s.origin = string(originOf(&info))
	s.useDisk(&o, &super, asked)
	v := start(s, super, snapshot, o)
	v.budget.setFactor(o.RateFactor)
	if err := v.Do(ctx, (*mount.Call).Ready); err != nil {
		v.stop(ErrClosed)
		v.goroutines.Wait()
		return nil, openError(bucket, err, v.store.lastError())
	}
	if !o.ReadOnly {
		// From here on, the session's object proves that the file system has not been replaced.
		if _, now, err := readSuperblock(ctx, c, bucket); err != nil || string(originOf(&now)) != s.origin {
			_ = v.Close(ctx) // The session has no changes, and expires if it cannot be ended.
			if err != nil {
				return nil, err
			}
			return Open(ctx, c, bucket, o)
		}
	}
	if err := v.findRoot(ctx, o.Subdir); err != nil {
		_ = v.Close(ctx) // The session has no changes, and expires if it cannot be ended.
		return nil, err
	}
	if !o.ReadOnly {
		v.space.awaitFirst(ctx)
	}
	return v, nil
}

// openError explains why a session could not be started. The last argument is the error of the last
// request that failed, or nil.
func openError(bucket string, err, last error) error {
	e := &foci.Error{Op: "open", Where: "file system " + bucket, Msg: "cannot start a session", Err: err}
	switch {
	case errors.Is(err, mount.EACCES):
		e.Kind, e.Err = foci.Denied, foci.Cause(err)
		e.Msg, e.Fix = "the credential may not write to the bucket", "open the file system read-only, as with foci mount --read-only, or use a credential with write access"
	case errors.Is(err, mount.EIO):
		e.Kind, e.Fix = foci.Corrupt, "run foci fs check "+bucket
	case last != nil:
		e.Kind, e.Msg, e.Err = foci.KindOf(last), e.Msg+": "+last.Error(), foci.Cause(errors.Join(last, err))
	case isInterruption(err):
		e.Kind = foci.Canceled
	}
	return e
}

// start builds a volume with its own block cache.
func start(s *store, super fsformat.Superblock, snapshot fsformat.Generation, o Options) *Volume {
	host, _ := os.Hostname() // The name is only shown to administrators.
	var pageCache int64
	if o.Limited {
		pageCache, o.CacheBytes = limitedCache, fsformat.MaxBlockSize
	}
	return launch(s, newBlockCache(cmp.Or(o.CacheBytes, DefaultCacheBytes)), mount.Config{
		Super: super, SuperVersion: s.incarnation, Origin: s.origin,
		MaxStale: o.MaxStale, ReadOnly: o.ReadOnly, Snapshot: snapshot, Nonce: rand.Uint64(),
		Host: host, Path: o.Path, PID: uint32(os.Getpid()),
		AttrTimeout: max(cmp.Or(o.AttrTimeout, DefaultAttrTimeout), 0), MaxDirty: o.MaxDirty, WriteBack: o.WriteBack,
		Limited: o.Limited, Patient: o.Patient, CacheBytes: pageCache,
	})
}

// launch builds a volume and starts its goroutines.
func launch(s *store, blocks *blockCache, cfg mount.Config) *Volume {
	cfg.LocalPages = s.disk.cache != nil
	v := &Volume{
		super: cfg.Super, readOnly: cfg.ReadOnly, limited: cfg.Limited, started: time.Now(), log: s.log, store: s, blocks: blocks,
		scope: scope{snapshot: cfg.Snapshot, root: fsformat.Root},
		work:  make(chan struct{}, 1), timer: time.NewTimer(0), spares: spareBlocks{ready: make(chan []byte)},
	}
	cfg.NewBlock = v.newBlock
	v.machine = mount.New(cfg)
	v.ctx, v.stop = context.WithCancelCause(context.Background())
	if s.owner == nil {
		s.owner = v
	}
	v.space = newSpacePoller(v)
	v.goroutines.Go(v.loop)
	v.goroutines.Go(v.space.loop)
	return v
}

// ReadOnly reports whether the volume refuses changes.
func (v *Volume) ReadOnly() bool { return v.readOnly }

// Superblock returns the file system's superblock.
func (v *Volume) Superblock() fsformat.Superblock { return v.super }

// Incarnation returns the object version that the superblock had when the volume was opened. A restore keeps the
// superblock's content and lets block names and inode numbers recur, but it stores the superblock under a new version.
// A block name or an inode number is therefore unique within one incarnation. The version can also change without a
// restore, as in an upgrade to format 2. An open volume keeps working after such a change, but stops with ESTALE after
// a restore.
func (v *Volume) Incarnation() foci.Version { return v.store.incarnation }

// Close stores all changes, ends the session and stops the volume's goroutines. If ctx ends first,
// the volume stops as if it had crashed: the changes that were not stored are lost, and Close says
// so. Later calls of Close return the same result.
func (v *Volume) Close(ctx context.Context) error {
	v.closeOnce.Do(func() {
		err := v.Do(ctx, (*mount.Call).Shutdown)
		v.stop(ErrClosed)
		v.goroutines.Wait()
		v.views.close()
		v.blocks.clear()
		if err != nil && !v.readOnly {
			v.closeErr = closeError(v.store.bucket, err)
		}
	})
	return v.closeErr
}

func closeError(bucket string, err error) error {
	return &foci.Error{
		Kind: foci.OutcomeUnknown, Op: "close", Where: "file system " + bucket, Err: err,
		Msg: "the session did not end cleanly, so changes after the last fsync may be lost",
	}
}

// Stats holds the counters and gauges of a volume.
type Stats struct {
	Mount mount.Stats
	// CacheBytes is the memory that the block cache uses.
	CacheBytes int64
	// CacheHits counts the block ranges that a read found in the cache or that were already being fetched. CacheMisses
	// counts the ranges for which a read had to start a fetch.
	CacheHits, CacheMisses uint64
	// BytesFetched and BytesStored count the bytes of blocks that were read from and written to the
	// cluster. BytesStored also counts the file data in journal slots.
	BytesFetched, BytesStored uint64
	// Requests counts the finished requests to the cluster. RequestErrors counts those that failed for
	// a reason other than a missing object or an unmet condition.
	Requests, RequestErrors uint64
}

// Stats returns the current statistics. It may be called after Close.
func (v *Volume) Stats() Stats {
	s := Stats{
		BytesFetched: v.store.fetched.Load(), BytesStored: v.store.stored.Load(),
		Requests: v.store.requests.Load(), RequestErrors: v.store.failures.Load(),
	}
	s.CacheBytes, s.CacheHits, s.CacheMisses = v.blocks.stats()
	v.mu.Lock()
	defer v.mu.Unlock()
	if s.Mount = v.final; !v.stopped {
		s.Mount = v.machine.Stats()
	}
	s.BytesStored += s.Mount.BytesJournaled
	return s
}
