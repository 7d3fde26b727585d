package fssim

import (
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// wallEpoch is the wall-clock time at which a run starts, in Unix nanoseconds.
const wallEpoch = 1_700_000_000 * int64(time.Second)

// host is the shell around one machine, from its start until it stops or crashes.
type host struct {
	mount.Config
	sim     *sim
	id      int
	machine *mount.Machine
	workers []*process
	waiting []*call
	stopped bool
	// unmounted reports that Shutdown has completed.
	unmounted bool
	// freezing reports that a worker is in the steps of a freeze.
	freezing bool
	// locking reports that a worker has asked for a lock, which lets a read-only host open a session.
	locking bool

	runAt    time.Duration // runAt is the time of the next scheduled Run, or -1.
	monoZero time.Duration // monoZero is the simulated time at which the monotonic clock showed zero.
	skew     time.Duration // skew is the error of the wall clock.

	cutUntil   time.Duration
	writeDelay time.Duration // writeDelay is added to the latency of each write.
	paused     bool
	deferred   []func()      // deferred holds the work that waits for the end of a pause.
	unnoticed  time.Duration // unnoticed sums the pauses during which the monotonic clock stood still.
	short      bool          // short reports that the machine has run short of space at some time.
	stalled    bool          // stalled reports that the machine holds data for which the store has no space.
	// reordered reports that a read-only host may have seen an unlink without the changes that preceded it. The model
	// has no such state.
	reordered bool

	losses  int            // losses counts the sessions that the machine has reported as lost.
	known   []link         // known lists the inodes whose numbers the machine has returned.
	handles []*handle      // handles lists the open files.
	written map[ino]int    // written maps each inode to the value of the losses field at the time when the host first changed the inode.
	floors  map[item]int   // floors holds, for each item, the oldest state that the host may still see.
	trusted []trustedName  // trusted lists the names that a kernel would have cached.
	stamps  map[ino]cached // stamps holds the content that a kernel would have cached.
}

type ino = fsformat.Ino

// link is an inode and the name by which a host last saw it.
type link = mount.Link

func (h *host) String() string { return fmt.Sprintf("host %d", h.id) }

func (s *sim) newHost(readOnly bool) *host {
	config := s.config
	config.ReadOnly = readOnly
	return s.startHost(config)
}

func (s *sim) startHost(config mount.Config) *host {
	h := &host{
		Config: config, sim: s, id: len(s.hosts) + 1, runAt: -1, monoZero: s.Now - s.UpTo(time.Hour),
		skew: s.Between(-s.maxSkew, s.maxSkew), written: map[ino]int{}, floors: map[item]int{}, stamps: map[ino]cached{},
		known: []link{{Ino: fsformat.Root}},
	}
	h.Nonce, h.Host = s.Rand.Uint64(), h.String()
	h.WriteBack = h.Nonce%4 != 0
	h.LocalPages = h.Nonce%5 < 3
	if h.ReadOnly && h.Snapshot == 0 && h.Nonce%3 != 0 {
		h.MaxStale = h.AttrTimeout
	}
	h.reordered = h.ReadOnly && s.history.overtaken()
	h.machine = mount.New(h.Config)
	s.hosts = append(s.hosts, h)
	s.trace("%v starts, read-only: %v", h, h.ReadOnly)
	h.scheduleRun(s.Now)
	return h
}

func (h *host) wall() fsmodel.Time { return fsmodel.Time(wallEpoch + int64(h.sim.Now+h.skew)) }

func (h *host) setTime() {
	h.machine.SetTime(mount.Time{Mono: h.sim.Now - h.monoZero, Wall: int64(h.wall())})
}

// whenAwake runs f now, or at the end of the pause. A stopped host runs nothing.
func (h *host) whenAwake(f func()) {
	switch {
	case h.stopped:
	case h.paused:
		h.deferred = append(h.deferred, func() { h.whenAwake(f) })
	default:
		f()
	}
}

// scheduleRun makes sure that the machine runs no later than at the given time.
func (h *host) scheduleRun(at time.Duration) {
	at = max(at, h.sim.Now)
	if h.runAt >= 0 && h.runAt <= at {
		return
	}
	h.runAt = at
	h.sim.After(at-h.sim.Now, func() {
		if h.runAt == at {
			h.runAt = -1
			h.whenAwake(h.run)
		}
	})
}

// runIfNeeded schedules a Run after a short delay, in which other calls and responses may come first.
func (h *host) runIfNeeded() {
	if !h.stopped && h.machine.NeedsRun() {
		h.scheduleRun(h.sim.Now + h.sim.UpTo(50*time.Microsecond))
	}
}

func (h *host) deliver(id uint64, r mount.Response) {
	h.whenAwake(func() {
		if (r.Status == mount.NoSpace || r.Status == mount.OverQuota) && !h.sim.full.temporary {
			h.limitSpace(0, 0)
		}
		h.machine.Deliver(id, r)
		h.runIfNeeded()
	})
}

func (h *host) run() {
	s := h.sim
	h.setTime()
	out := h.machine.Run()
	for _, e := range out.Events {
		h.event(e)
	}
	h.scheduleRun(max(min(out.Wake, s.Now-h.monoZero+time.Hour)+h.monoZero, s.Now+time.Microsecond))
	for _, r := range out.Requests {
		s.ambush(h, &r)
		h.whenAwake(func() { s.send(h, r) })
	}
	h.whenAwake(h.retry)
}

// retry attempts the waiting calls again, in a random order.
func (h *host) retry() {
	calls := slices.Clone(h.waiting)
	h.sim.Rand.Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
	for _, c := range calls {
		c.try()
	}
	h.runIfNeeded()
}

func (h *host) event(e mount.Event) {
	s := h.sim
	s.trace("%v: %v", h, e)
	switch e.Kind {
	case mount.SessionLost:
		h.losses++
		s.counts.SessionsLost++
		if !s.faulty {
			s.fail("%v lost its session although no fault was injected", h)
		}
		if h.stalled = false; e.Err == mount.ENOSPC || e.Err == mount.EDQUOT {
			s.fail("%v gave up changes for lack of space", h)
		}
	case mount.StallBegan:
		h.stalled = true
		s.counts.Stalls++
		h.spawn((*worker).makeRoom)
	case mount.StallEnded:
		h.stalled = false
	case mount.BatchPostponed:
		s.history.postpone(e)
	case mount.UnlinkOvertook:
		s.history.overtake(e)
	case mount.SessionRecovered:
		s.counts.Recoveries++
	case mount.ObjectDamaged:
		s.fail("%v found a damaged object: %v", h, e)
	}
}

// stop ends the machine and its workers without any I/O. Requests that were sent may still arrive.
func (h *host) stop() {
	if h.stopped {
		return
	}
	h.sim.trace("%v stops", h)
	h.stopped, h.waiting = true, nil
	for _, p := range h.workers {
		p.kill()
	}
	h.sim.counts.Defragmented += int(h.machine.Stats().StripesDefragmented)
	h.machine.Stop()
}

// pause stops the host for a while. If clockStops is true, its monotonic clock does not count the
// pause, as on a suspended virtual machine, so the machine believes that its leases are still valid.
func (h *host) pause(d time.Duration, clockStops bool) {
	if h.paused {
		return
	}
	h.sim.trace("%v pauses for %v, clock stops: %v", h, d, clockStops)
	h.paused = true
	h.sim.faultsUntil = max(h.sim.faultsUntil, h.sim.Now+d)
	h.sim.After(d, func() {
		if clockStops {
			h.monoZero += d
			h.unnoticed += d
		}
		h.sim.trace("%v resumes", h)
		deferred := h.deferred
		h.paused, h.deferred = false, nil
		for _, f := range deferred {
			f()
		}
	})
}
