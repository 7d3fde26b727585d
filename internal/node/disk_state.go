package node

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// diskState is what a running node remembers about a backend's disk, whether or not the backend is open.
type diskState struct {
	newShared func() *store.Disk // newShared returns a new value for the field shared.

	turn  chan struct{} // turn has capacity 1 and acts as a lock. It is held during a check of the disk, and during a refill command.
	began time.Time     // began is the origin of the history's clock.

	swept  sweepKey    // swept is guarded by turn.
	isKept atomic.Bool // isKept reports that the node has logged why it keeps the files of a former extra backend.

	mu       sync.Mutex // mu guards the fields below. It may be taken while turn is held, so never wait for turn under mu.
	history  diskhealth.History
	ioErrors uint64
	shared   *store.Disk // shared holds the resources that the backend shares with its extra backends.
	mountID  string      // mountID identifies the mount to which the shared field belongs.
	limit    int64
}

func (bs *backendSet) stateOf(id foci.BackendID) *diskState {
	s, ok := bs.states.Load(id)
	if !ok {
		s, _ = bs.states.LoadOrStore(id, &diskState{turn: make(chan struct{}, 1), began: time.Now(), shared: bs.newSharedDisk(), newShared: bs.newSharedDisk})
	}
	return s.(*diskState)
}

// sharedOn returns the resources of the disk on a mount, or on the latest mount if mountID is empty. A replacement gets
// its own resources, because a call on a hung disk can hold the former disk's resources forever.
func (s *diskState) sharedOn(mountID string) *store.Disk {
	s.mu.Lock()
	defer s.mu.Unlock()
	if mountID != "" && mountID != s.mountID {
		s.shared, s.mountID = s.newShared(), mountID
		s.shared.SetLimit(s.limit)
	}
	return s.shared
}

func (s *diskState) setLimit(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.limit = bytes
	s.shared.SetLimit(bytes)
}

// use calls f with the history and the present time.
func (s *diskState) use(f func(h *diskhealth.History, now time.Duration)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(&s.history, time.Since(s.began))
}

func (s *diskState) noteError(file string) {
	s.use(func(h *diskhealth.History, now time.Duration) {
		s.ioErrors++
		h.IOError(now, file)
	})
}

func (s *diskState) noteDamage(segment uint64) {
	s.use(func(h *diskhealth.History, now time.Duration) { h.Damage(now, segment) })
}

// noteOpened records that the backend is served. A new disk does not inherit the faults of the former disk.
func (s *diskState) noteOpened(isNewDisk bool) {
	s.use(func(h *diskhealth.History, now time.Duration) {
		if isNewDisk {
			*h, s.ioErrors = diskhealth.History{}, 0
		}
		h.Opened(now)
	})
}

// describeDisk adds the state of a backend's disk to a report. The refusal is the zero value for a served backend.
func (bs *backendSet) describeDisk(b *report.BackendReport, r *refusedBackend) {
	disk := diskIDOf(bs.layout.Load(), b.ID)
	s := bs.stateOf(disk)
	if disks := bs.savedDisks.Load(); disks != nil {
		b.MountPoint = (*disks)[disk].Mount.Point
	}
	if r.why != nil {
		b.Disk = diskStates[r.life.State]
	}
	if offer := r.life.OfferToHealing(); !offer.IsZero() {
		b.NextBirth, b.Free = offer, s.sharedOn("").Clip(r.free)
	}
	if r.life.State == disklife.Empty || r.life.State == disklife.Blank { // The faults belong to the former disk.
		return
	}
	s.use(func(h *diskhealth.History, now time.Duration) { b.IOErrors, b.Failing = s.ioErrors, h.Failing(now) })
}

// updateDisks durably changes what the identity file records about the disks, and drops the records that are empty or not
// needed. It changes nothing before the node has a layout, or if it fails. The caller holds mu.
func (bs *backendSet) updateDisks(change func(map[foci.BackendID]disklife.Record)) error {
	l := bs.newest
	if l == nil {
		return nil
	}
	before, disks := bs.id.Disks, map[foci.BackendID]disklife.Record{}
	maps.Copy(disks, before)
	change(disks)
	maps.DeleteFunc(disks, func(id foci.BackendID, d disklife.Record) bool {
		// A layout from before the backend was added does not mean that the backend has left.
		return d == disklife.Record{} || l.Backend(id) == nil && !l.IsVacant(id) && !bs.isRecorded(id)
	})
	if maps.Equal(before, disks) {
		return nil
	}
	bs.id.Disks = disks
	if err := bs.save(); err != nil {
		bs.id.Disks = before
		bs.log.Error("cannot record the state of the disks", "err", err)
		return err
	}
	bs.savedDisks.Store(&disks)
	return nil
}

// isRecorded reports whether the identity file lists a directory for the backend. The caller holds mu.
func (bs *backendSet) isRecorded(id foci.BackendID) bool {
	for _, has := range bs.id.Backends {
		if has == id {
			return true
		}
	}
	return false
}

// recordDisks records three things: the backends that the newest layout lists, the served directories that are
// complete, and the mount points of those directories and of their indexes.
//
// It touches none of their disks. If it fails, the next layout change or start tries again. The caller holds mu.
func (bs *backendSet) recordDisks() {
	_ = bs.updateDisks(func(disks map[foci.BackendID]disklife.Record) {
		for _, lb := range bs.newest.BackendsOf(bs.self) {
			disks[lb.ID] = disks[lb.ID].Listed(listingOf(bs.newest, lb.ID))
		}
		for id, b := range bs.list() {
			d := disks[id]
			if b.mount != nil {
				d.Mount = *b.mount
			}
			if b.IndexDir() != "" {
				d.IndexMount = b.indexMount
			}
			disks[id] = d.Served(listingOf(bs.newest, id), b.Directory().Birth())
		}
	})
}

// findMounts sets the mounts of a backend that has just been opened. The root file system and the file system of the
// node's directory do not count, because they cannot be replaced while the node's records survive.
func findMounts(b *servedBackend, nodeDir *diskwatch.Disk) {
	switch m := b.disk.Mount(); {
	case m.ID == "":
	case m.Point == "/" || m.ID == nodeDir.Mount().ID:
		b.mount = new(diskhealth.Mount)
	default:
		b.mount = &diskhealth.Mount{Point: m.Point, Type: m.Type}
	}
	if dir := b.IndexDir(); dir != "" {
		if point := vfs.Mounts().PointOf(dir); point != "/" {
			b.indexMount = point
		}
	}
}
