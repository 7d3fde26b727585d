package vfs

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci/internal/base/errno"
	"github.com/foci-store/foci/internal/base/wait"
)

// IsFull reports whether err says that a disk or a quota has no space left.
func IsFull(err error) bool {
	return errors.Is(err, errno.DiskFull) || errors.Is(err, errno.QuotaExceeded)
}

// Waiting is a file system that retries changes while the disk is full, so its caller never
// sees an out-of-space error. Reads do not wait. It exists for callers such as Pebble, which
// exit the process on a full disk.
//
// A failed fsync is never retried, even if the disk was full; see [Waiting.OnLost].
type Waiting struct {
	FS
	space *space
	lost  atomic.Pointer[func(error)]
	cut   chan struct{} // once closed, changes through this Waiting block forever
	once  sync.Once
	plain atomic.Bool // changes fail at once when the disk is full
}

// space is the disk state that a Waiting shares with its parent and children.
type space struct {
	retryInterval time.Duration // the interval at which a waiting change is retried
	gate          wait.RWMutex  // held for reading during a change
	cut           chan struct{} // once closed, changes through every Waiting that shares this state block forever
	once          sync.Once

	mu      sync.Mutex // guards the fields below
	waiting int
	full    chan struct{} // closed while waiting > 0
}

// WaitForSpace wraps fs so that changes wait for disk space, retrying at the given interval.
func WaitForSpace(fs FS, every time.Duration) *Waiting {
	return newWaiting(fs, &space{retryInterval: every, cut: make(chan struct{}), full: make(chan struct{})})
}

func newWaiting(fs FS, s *space) *Waiting {
	return &Waiting{FS: fs, space: s, cut: make(chan struct{})}
}

// Child returns a Waiting that shares w's disk state. A call of Cut or Plain on one of the two does not affect the
// other.
func (w *Waiting) Child() *Waiting { return newWaiting(w.FS, w.space) }

// On is like Child for another file system.
func (w *Waiting) On(fs FS) *Waiting { return newWaiting(fs, w.space) }

// OnLost sets a function to call when a file's fsync fails for lack of space, or a directory's
// fsync fails for any reason. The goroutine that called fsync then blocks forever, because Pebble
// would retry a file's fsync endlessly and panic on a directory's. Without OnLost, the fsync
// returns its error.
func (w *Waiting) OnLost(lost func(error)) { w.lost.Store(&lost) }

// Full returns a channel that is closed while a change is waiting for disk space.
func (w *Waiting) Full() <-chan struct{} {
	w.space.mu.Lock()
	defer w.space.mu.Unlock()
	return w.space.full
}

// IsFull reports whether a change is waiting for disk space.
func (w *Waiting) IsFull() bool {
	select {
	case <-w.Full():
		return true
	default:
		return false
	}
}

// Stuck makes the disk count as full until the returned function is called. Use it while retrying
// changes that fail for a reason other than a full disk.
func (w *Waiting) Stuck() (release func()) {
	w.space.addWaiters(+1)
	return func() { w.space.addWaiters(-1) }
}

// Cut makes every later change through w block forever, and waits for running changes to
// finish. The parent and children of w are not affected; see CutAll.
func (w *Waiting) Cut() {
	w.once.Do(func() { close(w.cut) })
	w.space.awaitChanges()
}

// CutAll applies Cut to every Waiting that shares w's disk state: w, its parent and their children.
func (w *Waiting) CutAll() {
	w.space.once.Do(func() { close(w.space.cut) })
	w.space.awaitChanges()
}

// awaitChanges waits for the running changes to finish.
func (s *space) awaitChanges() {
	s.gate.Lock()
	//lint:ignore SA2001 acquiring the lock is the wait
	s.gate.Unlock()
}

// Plain makes every further change fail at once when the disk is full.
func (w *Waiting) Plain() { w.plain.Store(true) }

// Freeze calls fn while no change is running in any Waiting that shares w's disk state.
func (w *Waiting) Freeze(fn func() error) error {
	w.space.gate.Lock()
	defer w.space.gate.Unlock()
	return fn()
}

func (s *space) addWaiters(delta int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.waiting
	s.waiting += delta
	switch {
	case before == 0:
		close(s.full)
	case s.waiting == 0:
		s.full = make(chan struct{})
	}
}

// errCut signals internally that Cut was called. It is never returned: the caller blocks instead.
var errCut = errors.New("the file system has been cut off")

// change runs op and retries it while the disk is full.
func (w *Waiting) change(op func() error) error {
	waits := false
	for {
		err := w.try(op)
		again := IsFull(err) && !w.plain.Load()
		if again && !waits {
			waits = true
			w.space.addWaiters(+1)
		}
		if again {
			select {
			case <-time.After(w.space.retryInterval):
				continue
			case <-w.cut:
				err = errCut
			case <-w.space.cut:
				err = errCut
			}
		}
		if waits {
			w.space.addWaiters(-1)
		}
		if errors.Is(err, errCut) {
			select {}
		}
		return err
	}
}

func (w *Waiting) try(op func() error) error {
	w.space.gate.RLock()
	defer w.space.gate.RUnlock()
	select {
	case <-w.cut:
		return errCut
	case <-w.space.cut:
		return errCut
	default:
		return op()
	}
}

func (w *Waiting) open(open func() (File, error)) (f File, err error) {
	err = w.change(func() (err error) {
		f, err = open()
		return err
	})
	if err != nil {
		return nil, err
	}
	return &waitingFile{File: f, w: w}, nil
}

// Create implements [FS].
func (w *Waiting) Create(name string, c pebblevfs.DiskWriteCategory) (File, error) {
	return w.open(func() (File, error) { return w.FS.Create(name, c) })
}

// OpenReadWrite implements [FS].
func (w *Waiting) OpenReadWrite(name string, c pebblevfs.DiskWriteCategory, o ...pebblevfs.OpenOption) (File, error) {
	return w.open(func() (File, error) { return w.FS.OpenReadWrite(name, c, o...) })
}

// ReuseForWrite implements [FS].
func (w *Waiting) ReuseForWrite(old, name string, c pebblevfs.DiskWriteCategory) (File, error) {
	return w.open(func() (File, error) { return w.FS.ReuseForWrite(old, name, c) })
}

// OpenDir implements [FS].
func (w *Waiting) OpenDir(name string) (File, error) {
	f, err := w.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &waitingFile{File: f, w: w, dir: true}, nil
}

// Link implements [FS].
func (w *Waiting) Link(old, name string) error {
	return w.change(func() error { return w.FS.Link(old, name) })
}

// Rename implements [FS].
func (w *Waiting) Rename(old, name string) error {
	return w.change(func() error { return w.FS.Rename(old, name) })
}

// Remove implements [FS].
func (w *Waiting) Remove(name string) error {
	return w.change(func() error { return w.FS.Remove(name) })
}

// RemoveAll implements [FS].
func (w *Waiting) RemoveAll(name string) error {
	return w.change(func() error { return w.FS.RemoveAll(name) })
}

// MkdirAll implements [FS].
func (w *Waiting) MkdirAll(dir string, perm os.FileMode) error {
	return w.change(func() error { return w.FS.MkdirAll(dir, perm) })
}

// Unwrap implements [FS].
func (w *Waiting) Unwrap() FS { return w.FS }

type waitingFile struct {
	File
	w   *Waiting
	dir bool
}

func (f *waitingFile) Write(p []byte) (n int, err error) {
	err = f.w.change(func() error {
		k, err := f.File.Write(p[n:])
		n += k
		return err
	})
	return n, err
}

func (f *waitingFile) WriteAt(p []byte, at int64) (n int, err error) {
	err = f.w.change(func() error {
		k, err := f.File.WriteAt(p[n:], at+int64(n))
		n += k
		return err
	})
	return n, err
}

func (f *waitingFile) Preallocate(offset, length int64) error {
	return f.w.change(func() error { return f.File.Preallocate(offset, length) })
}

func (f *waitingFile) Sync() error { return f.sync(f.File.Sync) }

func (f *waitingFile) SyncData() error { return f.sync(f.File.SyncData) }

func (f *waitingFile) SyncTo(length int64) (full bool, err error) {
	err = f.sync(func() (err error) {
		full, err = f.File.SyncTo(length)
		return err
	})
	return full, err
}

func (f *waitingFile) sync(sync func() error) error {
	err := sync()
	lost := f.w.lost.Load()
	if err == nil || lost == nil || !f.dir && !IsFull(err) {
		return err
	}
	(*lost)(err)
	select {}
}
