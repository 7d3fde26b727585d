package fssim

import (
	"strings"
	"time"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// maxLatency is the longest one-way delay of a message that no fault affects.
const maxLatency = 2 * time.Millisecond

// request is a request on its way through the network.
type request struct {
	mount.Request
	from    *host
	serial  uint64             // serial orders requests by the time at which they were sent.
	session fsformat.SessionID // session is the sender's session at that time.
}

func (r *request) writes() bool {
	return r.Kind == mount.Put || r.Kind == mount.Swap || r.Kind == mount.Remove
}

// latency returns the delay of one message.
func (s *sim) latency() time.Duration {
	if s.stormy && s.Chance(s.slowRate) {
		return s.UpTo(s.super.TTL / time.Duration(1+s.Rand.IntN(20)))
	}
	return s.Between(maxLatency/10, maxLatency)
}

// send carries a request to the store. The host gets exactly one response, unless it crashes first.
func (s *sim) send(h *host, req mount.Request) {
	s.counts.Requests++
	s.sent++
	session, _ := h.machine.Position()
	r := &request{req, h, s.sent, session}
	if h.ReadOnly && !h.locking && r.writes() {
		s.fail("read-only %v sent %s %s", h, r.Kind, r.Key)
	}
	delay := s.latency()
	if r.writes() {
		delay += h.writeDelay
	}
	s.After(delay, func() {
		if h.stopped && s.Chance(0.5) {
			return // The request had not left the host when it crashed.
		}
		if s.stormy && (s.Now < max(s.noQuorumUntil, h.cutUntil) || s.Chance(s.lossRate)) {
			s.lose(r)
		} else if r.Kind == mount.Await {
			s.await(r)
		} else {
			s.respond(r, s.execute(r, false))
		}
	})
}

func (s *sim) respond(r *request, resp mount.Response) {
	s.After(s.latency(), func() { r.from.deliver(r.ID, resp) })
}

// lose gives a request an unknown outcome. A write is applied now, later or never.
func (s *sim) lose(r *request) {
	if s.tracing() {
		s.trace("%v: %s %s has an unknown outcome", r.from, r.Kind, r.Key)
	}
	timeout := s.UpTo(s.super.TTL / time.Duration(4+s.Rand.IntN(100)))
	s.After(timeout, func() { r.from.deliver(r.ID, mount.Response{Status: mount.Unavailable}) })
	if !r.writes() {
		return
	}
	switch s.Rand.IntN(3) {
	case 0:
		s.counts.UnknownApplied++
		s.execute(r, true)
	case 1:
		s.lateWrites++
		s.After(timeout+s.UpTo(2*s.super.TTL/time.Duration(1+s.Rand.IntN(30))), func() { s.landLate(r) })
	}
}

// landLate applies a write after its sender has given up on it. As in the real store, a CAS cannot
// land once a later CAS on its key has been decided.
func (s *sim) landLate(r *request) {
	s.lateWrites--
	if conditional(&r.Request) && s.store.object(r.Key).decided > r.serial {
		return
	}
	s.counts.AppliedLate++
	revives := strings.HasPrefix(r.Key, fsformat.BlockPrefix) && !s.store.object(r.Key).exists
	if s.execute(r, true); revives {
		s.strays[r.Key] = nil // The block may have been deleted or swept already.
	}
}

// execute performs a request at the store. If the unknown argument is true, the sender does not learn the result.
func (s *sim) execute(r *request, unknown bool) mount.Response {
	if s.full.temporary && r.Priority == mount.Accepted {
		s.fail("%v uses the reserve for %s, although the store is freeing space", r.from, r.Key)
	}
	if (s.stormy || s.full.temporary) && s.Now < s.full.until && len(r.Data) > 0 && s.full.refuses[r.Priority] {
		s.counts.Refused++
		s.trace("%v: %s is refused: %s", r.from, r.Key, s.full.status)
		return mount.Response{Status: s.full.status}
	}
	if s.tracing() && r.writes() {
		s.trace("%v: %s %s %s", r.from, r.Kind, r.Key, describeObject(r.Key, r.Data))
	}
	s.checkOrder(&r.Request)
	creates := len(r.Data) > 0 && !s.store.object(r.Key).exists
	resp := s.store.perform(&r.Request)
	if s.tracing() && (!r.writes() || resp.Status != mount.OK) {
		s.trace("%v: %s %s: %s %v", r.from, r.Kind, r.Key, resp.Status, resp.Keys)
	}
	switch {
	case r.Kind == mount.Get && resp.Status == mount.OK && resp.Version == r.Version && s.Chance(0.8):
		resp.Unchanged, resp.Data = true, nil
	case r.Kind == mount.GetLocal && resp.Status == mount.OK:
		s.counts.LocalPages++
	case r.Kind == mount.List:
		s.counts.ListedKeys += len(resp.Keys)
	case r.Kind == mount.Stat:
		s.counts.CutBlocks++
	case conditional(&r.Request):
		s.afterSwap(r, unknown)
	}
	if creates && resp.Status == mount.OK && s.history.writtenByZombie(r.Key, r.Data) {
		s.strays[r.Key] = r.from
	}
	if r.Kind == mount.Put && strings.HasPrefix(r.Key, fsformat.BlockPrefix) {
		s.noteBlock(r, creates)
	}
	return resp
}

// afterSwap records that a CAS was decided, and sometimes changes the object's version soon after.
// The real store does that when it confirms a CAS.
func (s *sim) afterSwap(r *request, unknown bool) {
	o := s.store.object(r.Key)
	if !unknown {
		o.decided = max(o.decided, r.serial)
	}
	if s.stormy && s.Chance(s.confirmRate) {
		s.After(s.UpTo(20*maxLatency), func() {
			if o.exists {
				s.counts.Confirmations++
				s.trace("%s gets a new version", r.Key)
				s.store.newVersion(o)
			}
		})
	}
}

// await responds when the key has a newer version, or when the wait is over.
func (s *sim) await(r *request) {
	o, done := s.store.object(r.Key), false
	finish := func() {
		if !done {
			done = true
			s.respond(r, s.store.perform(&r.Request))
		}
	}
	if o.version.Time > r.Version.Time {
		finish()
		return
	}
	o.waiters = append(o.waiters, finish)
	s.After(r.Wait, finish)
}
