package mounting

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/signal"
	"runtime/debug"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/filesys/bucketfs"
	"github.com/foci-store/foci/internal/filesys/calltrace"
	"github.com/foci-store/foci/internal/filesys/diskcache"
	"github.com/foci-store/foci/internal/filesys/fusefs"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/node/metrics"
)

// baseMemory is the Go runtime's soft memory limit without the block cache. It leaves room below
// 512 MiB for the program's code. Without a limit, the heap grows to twice its live size.
const baseMemory = 448 << 20

// Mount is a running mount.
type Mount struct {
	cfg     Config
	client  *client.Client
	volume  *volume.Volume                   // volume is nil for an ordinary bucket.
	bucket  atomic.Pointer[bucketfs.Mounted] // bucket is nil for a file system.
	device  string                           // device identifies this mount in the mount table.
	ended   chan struct{}                    // ended is closed when the kernel has closed the connection.
	status  *statusServer
	calls   calltrace.Tracker
	metrics *metrics.Server // metrics is nil if no metrics are served.

	fileSystem *fusefs.Mounted  // fileSystem is nil for an ordinary bucket.
	guard      *guard           // guard is nil if it could not be started.
	diskCache  *diskcache.Cache // diskCache may be nil.
	forced     chan os.Signal   // forced receives forceSignal.

	operations   latency.Keyed[operation]
	writes       atomic.Uint64 // writes counts the kernel's write requests.
	failedWrites atomic.Uint64
}

// operation is a kind of request from the kernel, and its result.
type operation struct {
	name  string
	errno syscall.Errno
}

// Start mounts a file system or an ordinary bucket, and returns when the mount serves requests. The
// caller must then call [Mount.Run].
func Start(ctx context.Context, c *client.Client, cfg Config) (*Mount, error) {
	m := &Mount{cfg: cfg, client: c, ended: make(chan struct{}), forced: make(chan os.Signal, 1)}
	if err := m.openDiskCache(); err != nil {
		return nil, err
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		limit := baseMemory + cfg.CacheBytes + cfg.MaxDirty
		if m.diskCache != nil {
			limit += diskcache.MaxQueued
		}
		debug.SetMemoryLimit(limit)
	}
	if err := m.open(ctx); err != nil {
		m.diskCache.Close()
		return nil, err
	}
	if err := m.serve(); err != nil {
		if m.metrics != nil {
			_ = m.metrics.Close() // The first error is the cause.
		}
		if m.volume != nil {
			ctx, cancel := context.WithTimeout(ctx, quorumPatience)
			defer cancel()
			_ = m.volume.Close(ctx) // The session has no changes, and expires if it cannot be ended.
		}
		m.diskCache.Close()
		return nil, err
	}
	return m, nil
}

// attrTimeout returns the timeout in the form of volume.Options, where zero selects a default.
func (m *Mount) attrTimeout() time.Duration { return cmp.Or(m.cfg.AttrTimeout, -1) }

// open opens the bucket's file system, or checks that the bucket is an ordinary one.
func (m *Mount) open(ctx context.Context) (err error) {
	cfg := &m.cfg
	m.volume, err = volume.Open(ctx, m.client, cfg.Bucket, volume.Options{
		ReadOnly: cfg.ReadOnly, AttrTimeout: m.attrTimeout(), MaxStale: cfg.MaxStale, CacheBytes: cfg.CacheBytes, MaxDirty: cfg.MaxDirty,
		WriteBack: cfg.WriteBack, Snapshot: cfg.Snapshot, Subdir: cfg.Subdir, Path: cfg.Dir, Logger: cfg.Logger, DiskCache: m.diskCache,
	})
	if !errors.Is(err, volume.ErrNotFileSystem) {
		return err
	}
	switch exists, err := m.client.Session(client.SessionOptions{}).BucketExists(ctx, cfg.Bucket); {
	case err != nil:
		return err
	case !exists:
		return refusal(foci.NotFound, cfg.Bucket, "there is no file system or bucket with this name", "list them with foci bucket ls, or run foci fs create "+cfg.Bucket)
	case cfg.Subdir != "":
		return refusal(foci.Invalid, cfg.Bucket, "a part of a bucket cannot be mounted, unless the bucket is a file system", "mount the whole bucket")
	case cfg.Snapshot != "":
		return refusal(foci.Invalid, cfg.Bucket, "--snapshot does not apply to an ordinary bucket, which has no snapshots", "leave the flag out")
	case cfg.WriteBack:
		return refusal(foci.Invalid, cfg.Bucket, "--write-back does not apply to an ordinary bucket, which is mounted read-only", "leave the flag out")
	case cfg.MaxDirty != 0:
		return refusal(foci.Invalid, cfg.Bucket, "--max-dirty does not apply to an ordinary bucket, which is mounted read-only", "leave the flag out")
	}
	cfg.ReadOnly = true
	return nil
}

// serve starts the metrics, the FUSE server, the guard and the status socket.
func (m *Mount) serve() (err error) {
	cfg := &m.cfg
	if cfg.Metrics != "" {
		if m.metrics, err = metrics.ServeMount(cfg.Metrics, cfg.Token, m.snapshot, cfg.Logger); err != nil {
			return err
		}
	}
	server, err := m.mount()
	if err != nil {
		return &foci.Error{
			Kind: foci.Denied, Op: "mount", Where: cfg.Dir, Msg: "the kernel or fusermount3 refused the mount", Err: err,
			Fix: "mount as root, or check that fusermount3 is setuid root; start a container with --cap-add SYS_ADMIN",
		}
	}
	go func() {
		server.Wait()
		close(m.ended)
	}()
	table, err := readMountTable()
	if err != nil {
		return errors.Join(err, removeMount(cfg.Dir, true))
	}
	m.device = table.at(cfg.Dir).device
	signal.Notify(m.forced, forceSignal)
	m.status = serveStatus(m.device, cfg.Logger)
	go m.calls.LogSlowCalls(cfg.Logger, m.ended)
	m.serveTraces()
	return nil
}

// guardMount starts the guard. It must run before the FUSE server starts, because go-fuse then opens a file in the
// mount, and a process that is killed while it waits for its own mount cannot exit.
func (m *Mount) guardMount() {
	hideDeviceFromChildren()
	table, err := readMountTable()
	if e := table.at(m.cfg.Dir); e.fsType == fsType && e.source == m.cfg.Source() { // The mount may already be gone.
		m.guard, err = startGuard(e)
	}
	if err != nil {
		m.cfg.Logger.Warn("if this process is killed, programs that use the mount may hang until root runs foci umount --force", "err", err)
	}
}

func (m *Mount) mount() (*fuse.Server, error) {
	cfg := &m.cfg
	if m.volume != nil {
		m.calls.Outage = m.volume.Outage
		f, err := fusefs.Mount(m.volume, cfg.Dir, fusefs.Options{
			Name: cfg.Source(), ReadOnly: cfg.ReadOnly, AllowOther: cfg.AllowOther, Extra: cfg.Kernel, Logger: cfg.Logger, Observe: m.observe,
			Calls: &m.calls, BeforeServing: m.guardMount,
		})
		if err != nil {
			return nil, err
		}
		m.fileSystem = f
		return f.Server, nil
	}
	b, err := bucketfs.Mount(m.client.Session(client.SessionOptions{}), cfg.Bucket, cfg.Dir, bucketfs.Options{
		AttrTimeout: m.attrTimeout(), MaxStale: cfg.MaxStale, CacheBytes: cfg.CacheBytes, AllowOther: cfg.AllowOther, Extra: cfg.Kernel, Logger: cfg.Logger, Observe: m.observe,
		Calls: &m.calls, BeforeServing: m.guardMount, DiskCache: m.diskCache,
	})
	if err != nil {
		return nil, err
	}
	m.bucket.Store(b)
	return b.Server, nil
}

// hideDeviceFromChildren sets close-on-exec on the FUSE device, which go-fuse omits after mount(2). A
// child process that inherited the device would keep the mount hanging after this process has ended.
func hideDeviceFromChildren() {
	fds, _ := os.ReadDir("/proc/self/fd") // The caller reports a missing /proc.
	for _, entry := range fds {
		target, _ := os.Readlink("/proc/self/fd/" + entry.Name())
		if fd, err := strconv.Atoi(entry.Name()); err == nil && target == fuseDevice {
			unix.CloseOnExec(fd)
		}
	}
}

// Ready describes the mount.
func (m *Mount) Ready() Ready {
	r := Ready{Event: "ready", Name: m.cfg.Bucket, Dir: m.cfg.Dir, PID: os.Getpid(), FileSystem: m.volume != nil, ReadOnly: m.cfg.ReadOnly}
	r.Subdir, r.Snapshot = m.cfg.Subdir, m.cfg.Snapshot
	if m.metrics != nil {
		r.Metrics = m.metrics.Addr().String()
	}
	return r
}

func (m *Mount) observe(op string, d time.Duration, errno syscall.Errno) {
	if op == "write" {
		if m.writes.Add(1); errno != 0 {
			m.failedWrites.Add(1)
		}
	}
	if m.cfg.Metrics != "" {
		m.operations.Observe(operation{op, errno}, d)
	}
}

// snapshot returns the current metrics.
func (m *Mount) snapshot() metrics.MountSnapshot {
	s := metrics.MountSnapshot{Name: m.cfg.Bucket, Dir: m.cfg.Dir, ReadOnly: m.cfg.ReadOnly, Operations: map[metrics.MountOperation]latency.Counts{}}
	for op, counts := range m.operations.Counts() {
		result := "ok"
		if op.errno != 0 {
			result = cmp.Or(unix.ErrnoName(op.errno), strconv.Itoa(int(op.errno)))
		}
		s.Operations[metrics.MountOperation{Name: op.name, Result: result}] = counts
	}
	if m.volume != nil {
		s.FileSystem = new(m.volume.Stats())
	}
	if m.diskCache != nil {
		s.DiskCache = new(m.diskCache.Stats())
	}
	if b := m.bucket.Load(); b != nil {
		s.Bucket = new(metrics.BucketMountStats(b.Stats()))
	}
	return s
}
