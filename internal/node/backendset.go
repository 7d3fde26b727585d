package node

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/node/rollback"
	"github.com/foci-store/foci/internal/node/watchlist"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/hardware"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
)

// backendSet opens, tracks and closes the backends of a node. Package disklife decides what happens to each disk.
type backendSet struct {
	*env
	backendTable
	guard    *quorumGuard
	awaiting *watchlist.List    // awaiting is notified of each object change.
	damaged  func()             // damaged is called when a read has found a damaged record.
	joined   func()             // joined is called when a backend has joined late.
	detector *rollback.Detector // nil until the backends of the first layout are open

	rates struct{ scrub, fill, compact atomic.Int64 } // current limits; see [Node.SetRates]

	devices pace.Devices // devices schedules the background work of the backends.

	states     sync.Map                                           // states maps a backend's ID to its *diskState.
	savedDisks atomic.Pointer[map[foci.BackendID]disklife.Record] // savedDisks is id.Disks, for readers that do not hold mu.

	// joining is held while a layout is adopted, and while a backend joins late or is reopened. Acquire it before mu.
	joining wait.Mutex
	newest  *layout.Snapshot // newest is the last layout that the backends were given. It is guarded by mu.

	mu wait.Mutex        // serializes changes to the table and to id
	id identity.Identity // id is the content of the identity file, which lists the backend directories.
}

// refusedBackend is a backend of the layout that this node does not serve.
type refusedBackend struct {
	why  error
	dir  string // dir is empty if the backend has no directory.
	life disklife.Machine
	free uint64 // free is the available space at the last inspection.

	opening *opening         // opening is not nil while the backend is being opened.
	since   *layout.Snapshot // since is the last layout that the backend has adopted, or was meant to adopt.
}

// servedBackend is an open backend with its directory and disk.
type servedBackend struct {
	*store.Backend
	dir   string
	disk  *diskwatch.Disk
	cache *statsCache
	life  disklife.Machine

	layoutCopy *copySlot
	volume     *hardware.Volume

	isChecking *atomic.Bool // isChecking is true while the index's device is being tested.

	mount      *diskhealth.Mount // mount is nil if the backend's mount is unknown.
	indexMount string            // indexMount is the mount point of an external index, or is empty.
}

// close closes the backend and any files that a failed index has left open.
func (b servedBackend) close() error {
	defer b.disk.Release()
	return b.Close()
}

// retire closes a backend that has left the layout. Its directory normally remains for the administrator to delete. The
// exceptions are a vacant backend, an extra backend, and a backend that a reservation names; see
// [backendSet.releaseDrained].
func (bs *backendSet) retire(id foci.BackendID) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	b := bs.find(id)
	if b.Backend == nil {
		return
	}
	bs.remove(id)
	bs.detector.Closed(id)
	isVacant, isExtra := bs.newest.IsVacant(id), datadir.IsExtra(b.dir)
	if isExtra { // The identity file lists the backend until [backendSet.deleteExtras] has deleted its files.
		bs.detector.Remove(id)
	} else if isVacant {
		bs.setRefusal(id, closedRefusal(b.life, b.dir, disklife.Vacated, nil))
	} else if !slices.ContainsFunc(bs.layout.Load().Reservations(), func(r layout.Reservation) bool { return r.Old == id }) {
		maps.DeleteFunc(bs.id.Backends, func(_ string, has foci.BackendID) bool { return has == id })
	}
	bs.id.Anew = slices.DeleteFunc(bs.id.Anew, func(has foci.BackendID) bool { return has == id })
	saveErr := bs.save()
	b.disk.Apply(func() {
		if err := errors.Join(b.close(), saveErr); err != nil {
			bs.log.Warn("cannot cleanly close a backend that has left the layout", "backend", id.Short(), "dir", b.dir, "err", err)
			return
		}
		if !isVacant && !isExtra {
			event.Of(bs.log, event.Disk).Info("the backend has left the layout: its directory can be removed", "backend", id.Short(), "dir", b.dir)
		}
	})
	bs.tasks.Go(b.disk.Close)
}

// eachServed calls f for each backend of the layout that this node serves.
func (bs *backendSet) eachServed(f func(*layout.Backend, *store.Backend)) {
	l := bs.layout.Load()
	if l == nil {
		return
	}
	for _, lb := range l.BackendsOf(bs.self) {
		if b := bs.find(lb.ID); b.Backend != nil {
			f(lb, b.Backend)
		}
	}
}

// eachRefused calls f for each backend of the layout that this node should serve but cannot, such as a backend on a
// dead disk.
func (bs *backendSet) eachRefused(f func(*layout.Backend, refusedBackend)) {
	l := bs.layout.Load()
	if l == nil {
		return
	}
	for _, lb := range l.BackendsOf(bs.self) {
		if r := bs.refusal(lb.ID); r.why != nil && bs.find(lb.ID).Backend == nil && !l.IsVacant(lb.ID) {
			f(lb, r)
		}
	}
}

// eachTrusted is like eachServed, but skips backends whose disk is hung. It does nothing while the
// node's layout may have diverged, because data that looks misplaced under a wrong layout may be the
// only copy.
func (bs *backendSet) eachTrusted(f func(*layout.Backend, *store.Backend)) {
	if bs.guard.divergence() != nil {
		return
	}
	bs.eachServed(func(lb *layout.Backend, b *store.Backend) {
		if bs.diskOf(b).Refusal() == nil {
			f(lb, b)
		}
	})
}

// lost returns an error if a backend's directory is known to have lost data, and nil otherwise.
func (bs *backendSet) lost(b foci.BackendID) error {
	if bs.detector.Validate(b).Lost() {
		return bs.detector.Refusal(b)
	}
	return nil
}
