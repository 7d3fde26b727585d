package fssim

import (
	"math"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// shortage is a period in which the store is full.
type shortage struct {
	until   time.Duration
	status  mount.Status
	refuses map[mount.Priority]bool
	// temporary reports that the hosts know that the store is freeing space. Such a shortage also applies outside the
	// phase with random faults.
	temporary bool
}

// ambush sometimes injects a fault just before a host sends a request. Each run prefers one kind of
// key, so that faults also hit the rare steps of the protocol. A host with uncommitted changes is at
// a higher risk too.
func (s *sim) ambush(h *host, r *mount.Request) {
	if !s.stormy || h.stopped || h.Snapshot != 0 {
		return
	}
	if s.recoveryFaults > 0 && (h.recovers(r) || r.Kind == mount.Swap && r.Key == fsformat.CatalogKey) && s.Chance(0.15) {
		s.recoveryFaults--
		oneOf[fault](s, (*sim).crash, (*sim).pause, (*sim).suspendHost)(s, h)
		return
	}
	if s.faultsLeft == 0 {
		return
	}
	rate := s.faultRate
	if r.Kind != mount.Get && r.Kind != mount.GetLocal && strings.HasPrefix(r.Key, s.ambushPrefix) {
		rate *= 10
	}
	if session, _ := h.machine.Position(); s.history.hasPending(session) {
		rate *= 5
	}
	if s.Chance(rate) {
		s.faultsLeft--
		pick(s, s.faults)(s, h)
	}
}

// recovers reports whether a request is a write that is part of the recovery of another session.
func (h *host) recovers(r *mount.Request) bool {
	own, _ := h.machine.Position()
	if r.Kind != mount.Swap && r.Kind != mount.Remove {
		return false
	}
	if id, ok := parseSession(r.Key); ok {
		return id != own
	}
	if id, _, ok := parseSlot(r.Key); ok {
		return id != own
	}
	id, ok := fsformat.ParsePageKey(r.Key)
	if !ok {
		return false
	}
	p, _ := fsformat.DecodePage(id, r.Data)
	return p.Holder != 0 && p.Holder != own
}

// fault harms a host or the store.
type fault func(*sim, *host)

var allFaults = []fault{
	(*sim).crash, (*sim).crash, (*sim).pause, (*sim).suspendHost, (*sim).partition, (*sim).loseQuorum, (*sim).fillStore, (*sim).stepClock,
	(*sim).fillReserve,
}

// outage returns the length of a fault, which is above the TTL half of the time.
func (s *sim) outage() time.Duration { return s.UpTo(2 * s.super.TTL) }

// crash kills a host, and mounts again after a while.
func (s *sim) crash(h *host) {
	s.counts.Crashes++
	h.stop()
	s.restarting++
	s.After(s.outage()/time.Duration(1+s.Rand.IntN(10)), func() {
		s.restarting--
		s.startWorkers(s.newHost(h.ReadOnly))
	})
}

func (s *sim) pause(h *host) {
	s.counts.Pauses++
	h.pause(s.outage()*3/2, false)
}

func (s *sim) suspendHost(h *host) {
	s.counts.Suspensions++
	h.pause(s.outage()*3/2, true)
}

func (s *sim) partition(h *host) {
	s.counts.Partitions++
	h.cutUntil = s.Now + s.outage()
	s.trace("%v is cut off until %v", h, h.cutUntil)
}

func (s *sim) loseQuorum(*host) {
	s.counts.QuorumLosses++
	s.noQuorumUntil = s.Now + s.outage()
	s.trace("the store has no quorum until %v", s.noQuorumUntil)
}

func (s *sim) stepClock(h *host) {
	h.skew = s.Between(-s.maxSkew, s.maxSkew)
	s.trace("the wall clock of %v is now off by %v", h, h.skew)
}

// fillStore makes the store refuse writes for a while. Some hosts learn about it in advance.
func (s *sim) fillStore(*host) {
	d, depth := s.outage()/2, s.Rand.IntN(6)
	s.graceWaived = true
	s.full = shortage{
		until: s.Now + d, status: mount.NoSpace,
		refuses: map[mount.Priority]bool{mount.Normal: true, mount.Accepted: depth >= 3, mount.Essential: depth == 5},
	}
	errno := mount.ENOSPC
	if depth == 0 {
		s.full.status, errno = mount.OverQuota, mount.EDQUOT
	}
	s.trace("the store is full: %+v", s.full)
	for _, h := range s.hosts {
		if s.Chance(0.5) {
			avail := s.Rand.Int64N(4 * int64(s.super.StripeSize))
			s.After(0, func() { h.whenAwake(func() { h.limitSpace(avail, errno) }) })
		}
	}
}

// fillReserve makes the store refuse all blocks without warning, so that the hosts' journals stall.
func (s *sim) fillReserve(*host) {
	s.graceWaived = true
	s.full = shortage{
		until: s.Now + 2*s.outage(), status: oneOf(s, mount.NoSpace, mount.OverQuota),
		refuses: map[mount.Priority]bool{mount.Normal: true, mount.Accepted: true},
	}
	s.trace("the reserve is full: %+v", s.full)
}

// limitSpace reports the remaining space to the machine, unless errno is 0. When the shortage is over, limitSpace lifts
// the limit, as the periodic reports of a real shell do.
func (h *host) limitSpace(avail int64, errno mount.Errno) {
	set := func(avail int64) {
		h.machine.SetSpace(mount.SpaceReport{Free: avail, Full: errno})
		h.runIfNeeded()
	}
	if h.short = true; errno != 0 {
		set(avail)
	}
	h.sim.After(max(h.sim.full.until-h.sim.Now, maxLatency), func() { h.whenAwake(func() { set(math.MaxInt64) }) })
}
