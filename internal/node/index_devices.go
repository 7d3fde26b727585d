package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/mounts"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/indexdir"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// This file keeps indexes on other devices, and brings an index back to its backend's disk if its device fails.
// See docs/adr/0124-index-devices-and-late-backends.md.

// indexRoot returns the directory in which the backend in dir should keep its index, or "" for dir itself. Each node has
// its own subdirectory, so that nodes can share a device.
func (e *env) indexRoot(dir string) string {
	abs := func(path string) string {
		full, _ := filepath.Abs(path)
		return cmp.Or(full, path)
	}
	dir = datadir.MainDir(dir)
	root := e.cfg.IndexDir
	for _, b := range e.cfg.Backends {
		if abs(b.Dir) == abs(dir) {
			root = cmp.Or(b.IndexDir, root)
		}
	}
	if root == "" || abs(root) == abs(dir) {
		return ""
	}
	return filepath.Join(abs(root), e.self.String())
}

func (e *env) hungAfter() time.Duration { return cmp.Or(e.cfg.HungAfter, diskwatch.DefaultHungAfter) }

// indexPatience is longer than hungAfter, because giving up on a device costs a rebuild.
func (e *env) indexPatience() time.Duration { return 3 * e.hungAfter() }

// indexPlace returns the place of a backend's index.
func (o *opening) indexPlace() store.IndexPlace {
	p := store.IndexPlace{Root: o.env.indexRoot(o.dir), Avoid: o.avoid, FS: o.env.cfg.FS, Observer: o.disk.IndexObserver(), Patience: o.env.indexPatience()}
	if p.Avoid == nil {
		p.Avoid = checkIndexMount(o.env.cfg.FS, p.Root, o.facts.Record.IndexMount)
	}
	return p
}

// checkIndexMount returns an error if the device that held a backend's index is not mounted, and the root argument lies
// in that device's empty mount point. The backend's directory records that mount point too, but a new disk has no such
// record.
func checkIndexMount(fs vfs.FS, root, point string) error {
	if point == "" || !mounts.Contains(point, root) || vfs.Mounts().Has(point) {
		return nil
	}
	if _, err := fs.Stat(root); err == nil { // The operator has moved the indexes.
		return nil
	}
	return fmt.Errorf("no file system is mounted at %s", point)
}

// indexWatcher watches the devices of external indexes.
type indexWatcher struct {
	*env
	backends *backendSet
}

// run tests the devices of external indexes, and deletes the indexes of backends that have left the layout.
func (w *indexWatcher) run(ctx context.Context) {
	if w.cfg.IndexDir == "" && !slices.ContainsFunc(w.cfg.Backends, func(b Backend) bool { return b.IndexDir != "" }) {
		return
	}
	var swept foci.Epoch
	for wait.For(ctx, w.hungAfter()/2) {
		for _, b := range w.backends.list() {
			if b.IndexDir() != "" && b.isChecking.CompareAndSwap(false, true) {
				w.tasks.Go(func() { w.checkIndexDevice(b) })
			}
		}
		if e := w.layout.Epoch(); e != swept && w.sweepIndexes() {
			swept = e
		}
	}
}

// checkIndexDevice reopens a backend if the device of its index has failed.
func (w *indexWatcher) checkIndexDevice(b servedBackend) {
	defer b.isChecking.Store(false)
	var failure error
	if b.disk.Run(func() { failure = b.CheckIndexDevice() }) == nil && failure != nil {
		w.backends.reopen(b, failure)
	}
}

// reopen closes a backend, and opens it again with the index on the backend's own disk.
func (bs *backendSet) reopen(b servedBackend, failure error) {
	bs.joining.Lock()
	defer bs.joining.Unlock()
	bs.mu.Lock()
	defer bs.mu.Unlock()
	id := b.ID()
	if bs.find(id).Backend != b.Backend || bs.running.Err() != nil || bs.newest.Backend(id) == nil {
		return
	}
	// If the device is only short of space, move one index off it at a time, because the other indexes may then fit.
	isLeaving := func(r refusedBackend) bool { return r.opening != nil && r.opening.avoid != nil }
	if errors.Is(failure, foci.ErrNoSpace) && slices.ContainsFunc(slices.Collect(maps.Values(bs.refusals())), isLeaving) {
		return
	}
	log := event.Of(bs.log, event.Disk)
	log.Error("the device of an index has failed or is full; the index returns to the backend's disk", "backend", id.Short(), "index", b.IndexDir(), "err", failure)
	o := bs.newOpening(id, refusedBackend{dir: b.dir, life: b.life.Closed(disklife.IndexFailed)})
	o.avoid = failure
	bs.withdraw(b, o.pending())
	go func() {
		b.disk.Close()
		bs.run(o)
	}()
	bs.followOpenings()
}

// sweepIndexes deletes the external indexes of backends that have left the layout, and reports whether all such indexes
// are gone.
func (w *indexWatcher) sweepIndexes() (isDone bool) {
	if w.backends.guard.divergence() != nil {
		return false
	}
	roots := map[string]bool{w.indexRoot(""): true}
	for _, b := range w.cfg.Backends {
		roots[w.indexRoot(b.Dir)] = true
	}
	delete(roots, "")
	isDone = true
	isObsolete := func(id foci.BackendID) bool {
		w.backends.mu.Lock()
		defer w.backends.mu.Unlock()
		hasLeft := w.backends.newest != nil && w.backends.newest.Backend(id) == nil
		isOpen := w.backends.find(id).Backend != nil || w.backends.refusal(id).opening != nil
		isDone = isDone && !(hasLeft && isOpen)
		return hasLeft && !isOpen
	}
	device := indexdir.Device{FS: w.cfg.FS, Patience: w.indexPatience(), Cancel: w.running.Done()}
	for root := range roots {
		// If the device fails, the sweep is retried after the next layout change or restart.
		if err := device.Sweep(root, isObsolete); err != nil && w.running.Err() == nil {
			w.log.Warn("cannot delete the indexes of former backends", "dir", root, "err", err)
		}
	}
	return isDone
}
