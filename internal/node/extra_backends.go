package node

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// This file ties extra backends to the main backend of their disk. Package disklife has the rules.

// diskIDOf returns the ID of a backend's disk. A backend that the layout does not list counts as a disk.
func diskIDOf(l *layout.Snapshot, id foci.BackendID) foci.BackendID {
	if lb := l.Backend(id); lb != nil {
		return lb.DiskID()
	}
	return id
}

// mainBackend is the condition of a disk's main backend at one moment.
type mainBackend struct {
	served servedBackend
	state  disklife.Main
	why    error // why is nil if the backend is served.
}

// mainOf describes the main backend of a disk. The caller holds mu.
func (bs *backendSet) mainOf(disk foci.BackendID) *mainBackend {
	if b := bs.find(disk); b.Backend != nil {
		return &mainBackend{served: b, state: disklife.Main{State: disklife.InUse}}
	}
	r := bs.refusal(disk)
	if o := r.opening; o != nil && o.former.why != nil && o.progress.Load() == nil { // This open may fail like the last one, so keep the former refusal.
		r = o.former
	}
	return &mainBackend{state: r.life.AsMain(), why: r.why}
}

// inspectMain checks that the directory found for an extra backend lies in the main backend's open directory.
func (o *opening) inspectMain() {
	o.facts.Main = new(o.main.state)
	if b := o.main.served; b.Backend != nil {
		o.facts.Main.IsServed = b.disk.Mount().ID == o.view.MountID && !b.disk.IsDisplaced() && store.Exists(b.disk.FS(), b.dir)
		if !o.facts.Main.IsServed {
			o.facts.Main.State = disklife.Absent
		}
	}
}

// followMain closes an extra backend if the node refuses its disk.
func (bs *backendSet) followMain(b servedBackend) {
	l := bs.layout.Load()
	disk := diskIDOf(l, b.ID())
	r := bs.refusal(disk)
	if disk != b.ID() && r.why != nil && !r.life.AsMain().Admits(listingOf(l, b.ID()), b.Directory().Label().Generation()) {
		bs.closeServed(b, disklife.MainClosed, r.why)
	}
}

// sweepKey identifies a main backend's directory that has no leftovers to delete under some layout.
type sweepKey struct {
	birth foci.Birth
	epoch foci.Epoch
}

// sweepExtras deletes the former extra backends of a served main backend. The caller holds the main backend's turn
// lock.
func (w *diskWatcher) sweepExtras(ctx context.Context, b servedBackend) {
	l, s := w.layout.Load(), w.backends.stateOf(b.ID())
	mark := sweepKey{b.Directory().Birth(), l.Epoch}
	if s.swept == mark || l.Backend(b.ID()) == nil || b.Epoch() > l.Epoch || w.backends.detector.Refusal(b.ID()) != nil {
		return
	}
	mayErase := func(left *disklife.Leftover) bool {
		if left.Decide(w.statusPolls.load()) == disklife.PollNodes {
			w.statusPolls.refresh(w.env, l)
		}
		return left.Decide(w.statusPolls.load()) == disklife.Erase
	}
	var err, hung error
	if !unlessDone(ctx, func() {
		hung = b.disk.Run(func() { err = w.backends.deleteExtras(b.disk.FS(), l, b.ID(), b.dir, mayErase) })
	}) || hung != nil || errors.Is(err, errExtrasWait) {
		return
	}
	s.swept = mark
	if err != nil {
		w.log.Warn("cannot delete a former backend; the node tries again after the next layout change", "dir", b.dir, "err", err)
	}
}

var errExtrasWait = errors.New("a former backend of the disk cannot be deleted yet")

// deleteExtras deletes former extra backends from a main backend's directory. It deletes the backends that layout l
// does not list, unless their data may be needed. It fails with [errExtrasWait] if such a backend is still open, or if
// mayErase returns false.
func (bs *backendSet) deleteExtras(
	fsys vfs.FS, l *layout.Snapshot, disk foci.BackendID, mainDir string, mayErase func(*disklife.Leftover) bool,
) error {
	names, err := fsys.List(mainDir)
	if err != nil {
		return err
	}
	log, present := event.Of(bs.log, event.Disk), map[foci.BackendID]bool{}
	for _, name := range names {
		id := datadir.ExtraID(name)
		present[id] = true
		if id.IsZero() || l.Backend(id) != nil {
			continue
		}
		dir := datadir.ExtraDir(mainDir, id)
		label, labelErr := datadir.ReadLabel(fsys, dir)
		isOwn := errors.Is(labelErr, fs.ErrNotExist) || label.Backend == id && label.Cluster == l.Cluster
		left := &disklife.Leftover{Record: (*bs.savedDisks.Load())[id], Created: label.Created, Main: listingOf(l, disk)}
		switch {
		case !bs.hasLeft(l, id):
			err = errExtrasWait
		case !isOwn || left.MayBeNeeded():
			if !bs.stateOf(id).isKept.Swap(true) {
				log.Warn("a former backend may hold the only copy of some data; delete its directory if no data is missing", "dir", dir)
			}
		case !mayErase(left) || !bs.hasLeft(l, id): // The layout may change during a status poll.
			err = errExtrasWait
		default:
			failure := datadir.DeleteExtra(fsys, dir)
			err, present[id] = cmp.Or(err, failure), failure != nil
			bs.stateOf(disk).sharedOn("").Remeasure()
		}
	}
	return cmp.Or(err, bs.forgetExtras(l, mainDir, present))
}

// hasLeft reports whether an extra backend that layout l does not list is closed, and will stay closed.
func (bs *backendSet) hasLeft(l *layout.Snapshot, id foci.BackendID) bool {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	isOpen := bs.find(id).Backend != nil || bs.refusal(id).opening != nil
	isTrusted := bs.newest.Lineage == l.Lineage && bs.guard.divergence() == nil && bs.running.Err() == nil
	return !isOpen && isTrusted && bs.newest.Backend(id) == nil
}

// forgetExtras removes the former extra backends of a disk from the identity file, unless their directories are present.
func (bs *backendSet) forgetExtras(l *layout.Snapshot, mainDir string, present map[foci.BackendID]bool) error {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if bs.newest != l || bs.running.Err() != nil { // The next sweep sees the directories of the newer layout.
		return nil
	}
	before := len(bs.id.Backends)
	maps.DeleteFunc(bs.id.Backends, func(stored string, id foci.BackendID) bool {
		isGone := filepath.Clean(bs.cfg.resolveStoredPath(stored)) == datadir.ExtraDir(mainDir, id) && l.Backend(id) == nil && !present[id]
		if isGone {
			bs.states.Delete(id)
		}
		return isGone
	})
	if len(bs.id.Backends) == before {
		return nil
	}
	return bs.save()
}
