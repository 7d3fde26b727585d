package index

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Index is an open index. Its fields and methods must not name a type that contains a [pebble.DB],
// or every package that uses an Index would compile Pebble's generic code again.
type Index struct {
	db       any    // a *database, see [pebbleOf]
	fs       vfs.FS // Pebble's file system
	dir      string
	limit    int64 // size in bytes at which the active table is spilled
	readOnly bool
	closing  chan struct{} // closed when the index begins to close
	behind   atomic.Bool   // Pebble's compactions are behind and must not be throttled
	details  atomic.Bool   // see [Index.HasDetails]
	corrupt  atomic.Bool   // a read has found a damaged file
	ids      *idFilter
	memory   *Memory
	absent   absentRuns

	mu      sync.RWMutex  // guards the fields below, and the tables
	active  *table        // receives new rows
	recent  *recentRows   // recent is replaced when a spill ends.
	frozen  *table        // the table being spilled, or nil
	spare   *table        // memory to reuse for the next active table, or nil
	idle    *time.Timer   // releases spare; nil until the first spill
	spilled chan struct{} // closed when the latest spill has ended

	collected chan struct{} // closed when collectIDs has ended; nil: it has not begun

	files   *vfs.Waiting           // nil: the index changes in memory only
	fork    *vfs.Fork              // the in-memory files, if files is nil
	trouble atomic.Pointer[string] // why the index cannot write now; nil: it can
	gone    chan struct{}          // closed when writing has stopped for good; Pebble must then not be closed
	once    sync.Once              // closes gone
	log     *slog.Logger
}

// database holds the index's Pebble database.
type database struct {
	*pebble.DB
	spilled sstable.WriterOptions // options for writing spilled tables
}

func pebbleOf(x *Index) *database { return x.db.(*database) }

// Options set the location and memory limits of an index.
type Options struct {
	FS            vfs.FS
	Dir           string         // the backend's directory; the index is a subdirectory of it, unless External is set
	External      *External      // the index's place on another device, or nil
	Backend       foci.BackendID // an index stamped with another backend's ID is not used
	CacheBytes    int64          // block cache
	MemTableBytes int64          // table size that triggers a spill; memory use is up to twice this plus one commit
	Memory        *Memory        // the budget that the index shares with other indexes, or nil
	ReadOnly      bool           // commits fail
	Logger        *slog.Logger
}

// External is a directory on another device, of which the index is a subdirectory.
type External struct {
	FS  vfs.FS
	Dir string
}

// parent returns the directory that contains the index.
func (o *Options) parent() External {
	if o.External != nil {
		return *o.External
	}
	return External{o.FS, o.Dir}
}

// filesOf returns the file system for the index's files. The argument is the file system of the backend's directory.
func (o *Options) filesOf(files *vfs.Waiting) *vfs.Waiting {
	if o.External != nil {
		return files.On(o.External.FS)
	}
	return files
}

// These are the file names in the backend's directory.
const (
	dirName      = "index"
	damageMarker = "index.damaged" // if this file exists, the index is rebuilt
)

func (o *Options) path() string             { return o.FS.PathJoin(o.parent().Dir, dirName) }
func (o *Options) damageMarkerPath() string { return o.FS.PathJoin(o.Dir, damageMarker) }

// Remove deletes a backend's index, so that the next Open creates an empty index.
func Remove(fs vfs.FS, dir string) error { return fs.RemoveAll(fs.PathJoin(dir, dirName)) }

// format pins Pebble's format, so that an update of Pebble does not change the stored data.
const format = pebble.FormatColumnarBlocks

// rowFormat is the version of the row format. An index with a different version is rebuilt.
const rowFormat = 5

// Open opens a backend's index, or creates an empty index if no usable one exists. It waits while
// the disk is full.
func Open(o *Options, files *vfs.Waiting) (*Index, error) {
	err := discardDamaged(o, files)
	if err == nil {
		var x *Index
		if x, err = try(o, files); err == nil {
			return x, nil
		}
	}
	// An I/O error does not justify a rebuild, but a missing file does.
	if disk, ok := errors.AsType[syscall.Errno](err); ok && disk != syscall.ENOENT {
		return nil, &foci.Error{
			Kind: foci.ReadOnly, Op: "open index", Where: o.path(), Err: err, Msg: "the index cannot be opened",
			Fix: "free space or repair the disk; you can also remove the index directory, which is rebuilt from the log",
		}
	}
	return Rebuild(o, files, err)
}

// Rebuild replaces the index by an empty one, to be filled from the log.
func Rebuild(o *Options, files *vfs.Waiting, reason error) (*Index, error) {
	o.Logger.Warn("index cannot be used, rebuilding it from the log", "dir", o.path(), "reason", reason)
	if err := o.filesOf(files).RemoveAll(o.path()); err != nil {
		return nil, err
	}
	return try(o, files)
}

func try(o *Options, files *vfs.Waiting) (*Index, error) {
	dir := o.path()
	files = o.filesOf(files)
	if err := vfs.MkdirAll(files, dir); err != nil {
		return nil, err
	}
	x := newIndex(o)
	x.files = files.Child()
	lost := make(chan error, 1)
	x.files.OnLost(func(err error) { // Pebble syncs in the background before it is open
		select {
		case lost <- err:
		default:
		}
		x.failed("fsync: " + err.Error())
	})
	if err := openPebble(x, o, pebbleOptions(o, x, x.files), dir); err != nil {
		select {
		case cause := <-lost: // an error of the disk, not of the index
			return nil, errors.Join(err, cause)
		default:
			return nil, err
		}
	}
	err := x.belongsTo(o.Backend)
	if err == nil {
		err = x.beginIDs()
	}
	if err != nil {
		_ = pebbleOf(x).Close()
		return nil, err
	}
	return x, nil
}

func newIndex(o *Options) *Index {
	x := &Index{
		memory: cmp.Or(o.Memory, new(Memory)),
		limit:  o.MemTableBytes, readOnly: o.ReadOnly, active: newTable(), recent: new(recentRows), ids: newIDFilter(maxFilter),
		closing: make(chan struct{}), gone: make(chan struct{}), log: o.Logger.With("index", o.path()),
	}
	x.ids.shared = &x.memory.filterBytes
	return x
}

// belongsTo stamps a new index with the backend's id. It rejects an index of another backend or
// row format.
func (x *Index) belongsTo(backend foci.BackendID) error {
	want := append(backend[:], rowFormat)
	whose, err := x.get([]byte{}, metaBackend)
	switch {
	case err != nil:
		return err
	case whose == nil:
		rows := x.NewRows()
		if err := rows.setMeta(metaBackend, want); err != nil {
			return err
		}
		return errors.Join(rows.Commit(), rows.Close())
	case !bytes.HasPrefix(whose, backend[:]):
		return errors.New("the index belongs to another backend")
	case !bytes.Equal(whose, want):
		return errors.New("the index has a row format that this version of Foci does not use")
	}
	return nil
}

func pebbleOptions(o *Options, x *Index, fs vfs.FS) *pebble.Options {
	opts := &pebble.Options{
		FS: &throttledFS{unlocked{fs}, x.throttle}, FormatMajorVersion: format, DisableWAL: true, ReadOnly: o.ReadOnly,
		MaxOpenFiles: 256,
		MemTableSize: 256 << 10, // unused, because rows are ingested as whole tables
		// Ids are random, so each compaction rewrites the whole level below. Merge many tables
		// at once and keep that level small.
		L0CompactionThreshold: 12, LBaseMaxBytes: 64 << 20,
		CompactionConcurrencyRange: func() (int, int) { return 1, 1 },
		Logger:                     x,
		EventListener: &pebble.EventListener{
			BackgroundError: func(err error) { x.setWriteError(err) },
			DataCorruption:  func(i pebble.DataCorruptionInfo) { x.damaged(o, i.Details) },
			CompactionEnd: func(i pebble.CompactionInfo) {
				if i.Err == nil {
					x.recovered()
				}
			},
		},
	}
	for i := range opts.Levels {
		opts.Levels[i].FilterPolicy = pointKeyFilter{bloom.FilterPolicy(10)}
		opts.Levels[i].IndexBlockSize = 256 << 10 // a single-level block index saves one search
	}
	return opts
}

// pointKeyFilter is a filter policy that leaves out the rows that are only scanned and never
// looked up individually.
type pointKeyFilter struct{ pebble.FilterPolicy }

// Name implements [pebble.FilterPolicy].
func (pointKeyFilter) Name() string { return "foci.sought" }

// MayContain implements [pebble.FilterPolicy].
func (p pointKeyFilter) MayContain(kind pebble.FilterType, filter, key []byte) bool {
	return isOnlyScanned(key[0]) || p.FilterPolicy.MayContain(kind, filter, key)
}

// NewWriter implements [pebble.FilterPolicy].
func (p pointKeyFilter) NewWriter(kind pebble.FilterType) pebble.FilterWriter {
	return pointKeyFilterWriter{p.FilterPolicy.NewWriter(kind)}
}

type pointKeyFilterWriter struct{ pebble.FilterWriter }

// AddKey implements [pebble.FilterWriter].
func (w pointKeyFilterWriter) AddKey(key []byte) {
	if !isOnlyScanned(key[0]) {
		w.FilterWriter.AddKey(key)
	}
}

// unlocked is a file system whose Lock does nothing. The backend's own lock is sufficient, and a
// failed index could not release a lock.
type unlocked struct{ vfs.FS }

// Lock implements [vfs.FS].
func (unlocked) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// openPebble opens Pebble on a separate goroutine. That goroutine never ends if Pebble calls
// Fatalf, or if the index is abandoned while it waits for space.
func openPebble(x *Index, o *Options, opts *pebble.Options, dir string) error {
	x.fs, x.dir = opts.FS, dir
	if err := x.removeSpill(); err != nil {
		return err
	}
	opts.Cache = cacheOf(x.memory, o.CacheBytes)
	turns := new(scheduler)
	opts.Experimental.CompactionScheduler = turns
	opts.EnsureDefaults()
	type outcome struct {
		db  *pebble.DB
		err error
	}
	opened := make(chan outcome, 1)
	go func() {
		defer opts.Cache.Unref()
		var r outcome
		defer func() {
			if p := recover(); p != nil { // Pebble panics on some kinds of damage
				r = outcome{err: fmt.Errorf("index: %v", p)}
			}
			opened <- r
		}()
		if r.db, r.err = pebble.Open(dir, opts); r.err == nil {
			turns.Done()
		}
	}()
	select {
	case r := <-opened:
		if r.err == nil {
			x.db = &database{r.db, opts.MakeWriterOptions(0, format.MaxTableFormat())}
		}
		return r.err
	case <-x.gone:
		return errors.New(*x.trouble.Load())
	}
}
