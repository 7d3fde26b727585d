package listing

import (
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Fetch is the [quorum.Machine] that fetches one page under one layout. It has three phases:
//
//  1. Ask the owners in the nearest groups, and add groups while requests fail or are slow, until
//     every token range has a quorum.
//  2. If a response omits tombstones, wait for all other owners. If an owner is unavailable, the
//     page must be fetched again with its tombstones. The package comment explains why.
//  3. If the page is short, request more keys (refills); see [gather].
type Fetch struct {
	*quorum.Driver
	walk   *Walk
	quorum *ring.Quorum
	gather gather

	// unasked holds the sources of each remaining group, in the order in which they are asked. The last element has a
	// second source for each merging backend, because such a backend can respond once its merge has ended.
	unasked [][]*source
	sources map[foci.BackendID][]*source
	order   []foci.BackendID // order lists the keys of sources, so that a simulated run is repeatable.
	open    map[*wire.List]*source

	phase   phase
	began   time.Duration
	shares  float64 // shares is the sum of the ring shares of the sources that have responded.
	omitted bool    // omitted reports that a response has omitted tombstones.
	again   bool    // again reports that the page needs another Fetch.
}

type phase uint8

const (
	awaitingQuorum phase = iota + 1
	awaitingAll
	refilling
)

// pageHedge is the minimum hedging delay for a page, because a page is much larger than a version response.
const pageHedge = 100 * time.Millisecond

// distantWait is the least time to wait for the owners beyond the quorum. Those owners may be at a distant site, whose
// round trip the hedging delay does not include.
const distantWait = 500 * time.Millisecond

// Fetch returns the machine for the request of an Ask step. The plan in cfg and the rule must come from
// the same layout, and rule.Groups must be ordered by distance. The isDown function reports the nodes
// that are unlikely to respond, and affects only the cost.
func (w *Walk) Fetch(q wire.List, cfg quorum.Config, rule *ring.Quorum, isDown func(foci.NodeID) bool) *Fetch {
	f := &Fetch{walk: w, quorum: rule, gather: gather{q: q}, sources: map[foci.BackendID][]*source{}, open: map[*wire.List]*source{}}
	f.Driver = quorum.NewDriver(cfg, f)
	var impaired [][]*source
	var merged []*source
	allAvailable := true
	for _, g := range rule.Groups {
		var group []*source
		for o, share := range rule.Ring.Shares(g) {
			if share == 0 {
				continue
			}
			down := isDown(o.Node)
			group = append(group, &source{
				Member: ring.Member{Group: g, Backend: o.Backend}, coverage: ring.Complete, share: share, slow: down || w.slow[o.Backend],
			})
			allAvailable = allAvailable && !down
		}
		w.size(&q, group)
		for _, s := range group {
			f.order, f.sources[s.Backend] = append(f.order, s.Backend), []*source{s}
			if len(rule.Merging[s.Backend]) > 0 {
				second := *s
				s.coverage, allAvailable = ring.Partial, false
				f.sources[s.Backend], merged = []*source{&second, s}, append(merged, &second)
			}
		}
		if slices.ContainsFunc(group, func(s *source) bool { return s.slow || s.coverage == ring.Partial }) {
			impaired = append(impaired, group)
		} else {
			f.unasked = append(f.unasked, group)
		}
	}
	f.unasked = append(append(f.unasked, impaired...), merged)
	if !w.o.Removed && w.asked >= w.omitFrom && (allAvailable || !f.isConsistent()) {
		f.gather.q.Mode |= wire.ListMayOmit
	}
	return f
}

// isConsistent reports whether the listing's quorums overlap those of all writes.
func (f *Fetch) isConsistent() bool { return 2*f.quorum.Need > len(f.quorum.Groups) }

// Result passes the page to the walk. Call it once, after the machine is done. If the result named "again" is true,
// there is no page yet, and the caller must run a new Fetch for the same request under its newest layout.
func (f *Fetch) Result() (again bool, err error) {
	if f.again || f.Err() != nil {
		return f.again, f.Err()
	}
	l := f.walk.level()
	var more bool
	l.queue, l.startKey, more = f.merge()
	l.last = !more
	l.learn(f.gather.sources, f.walk.count)
	return false, nil
}

// Begin implements [quorum.Steps].
func (f *Fetch) Begin(now time.Duration) {
	if f.phase != 0 { // Responses under two layouts do not add up to a quorum.
		f.again = true
		f.Finish(nil)
		return
	}
	f.phase, f.began = awaitingQuorum, now
	for n := range f.quorum.Need {
		f.askGroup(shareOf(n, f.quorum.Need))
	}
	f.askEnough(now)
}

// shareOf returns the subset of the keys for which a group sends metadata. The group is the n-th of the groups that the
// listing needs.
func shareOf(n, need int) wire.Share {
	switch {
	case need == 1:
		return wire.AllKeys
	case n == 0:
		return wire.FirstHalf
	case n == 1:
		return wire.SecondHalf
	}
	return 0
}

// askGroup asks the next group, if a group is left. If the listing wants metadata, the group sends it for the given keys.
func (f *Fetch) askGroup(describe wire.Share) {
	if len(f.unasked) == 0 {
		return
	}
	for _, s := range f.unasked[0] {
		s.asked, s.describe = true, describe
		f.send(s, f.gather.q.After)
	}
	f.unasked = f.unasked[1:]
}

func (f *Fetch) send(s *source, after string) {
	q := f.gather.q
	q.Backend, q.After, q.Limit = s.Backend, after, uint32(s.limit)
	q.Describe &= s.describe
	if s.coverage == ring.Partial {
		q.Mode |= wire.ListPartial
	}
	f.open[&q] = s
	f.Send(s.Group, &q)
}

// askEnough asks groups until the requests that are likely to succeed would give every token range a quorum.
func (f *Fetch) askEnough(now time.Duration) {
	for len(f.unasked) > 0 && (f.Config().Hedge == 0 || !f.quorum.Reached(f.coverage((*source).isExpected))) {
		f.askGroup(wire.AllKeys)
	}
	f.WakeAt(now + f.hedge())
}

func (f *Fetch) hedge() time.Duration { return max(pageHedge, f.Config().Hedge) }

// best returns the backend's source with the widest coverage among those that meet a condition, or nil.
func (f *Fetch) best(b foci.BackendID, counts func(*source) bool) *source {
	all := f.sources[b]
	if i := slices.IndexFunc(all, counts); i >= 0 {
		return all[i]
	}
	return nil
}

// coverage returns the coverage that the backends would have if only the sources that meet a condition counted.
func (f *Fetch) coverage(counts func(*source) bool) func(foci.BackendID) ring.Coverage {
	return func(b foci.BackendID) ring.Coverage {
		if s := f.best(b, counts); s != nil {
			return s.coverage
		}
		return ring.Absent
	}
}

// hasQuorum reports whether the responses give every token range a quorum.
func (f *Fetch) hasQuorum() bool {
	responded := f.coverage((*source).hasResponded)
	if mutant.On(mutant.RangeWithoutQuorum) {
		return f.quorum.Count(0, responded) >= f.quorum.Need
	}
	// Checking the sum of the shares first avoids a pass over all backends for most responses.
	const rounding = 1e-6
	return f.shares > float64(f.quorum.Need)-rounding && f.quorum.Reached(responded)
}

// Answered implements [quorum.Steps].
func (f *Fetch) Answered(now time.Duration, request wire.Aimed, a *quorum.Answer) {
	q := request.(*wire.List)
	s := f.open[q]
	if s == nil { // The page was formed without this response.
		return
	}
	delete(f.open, q)
	err := a.Err
	if err == nil {
		err = s.add(q, a.Msg)
	}
	s.failed, f.walk.slow[s.Backend] = err != nil, err != nil
	switch {
	case f.phase == refilling: // A failed refill only leaves the page short.
		f.refill(now)
	case f.phase == awaitingAll && s.failed:
		f.keepTombstones()
	case f.phase == awaitingAll:
		if len(f.open) == 0 {
			f.beginRefills(now)
		}
	case s.failed:
		f.Fail(s.Group, a, err)
		if f.quorum.Reached(f.coverage((*source).mayRespond)) {
			f.askEnough(now)
		} else {
			f.fail()
		}
	default:
		f.shares, f.omitted = f.shares+s.share, f.omitted || s.Omitted
		if f.hasQuorum() {
			f.confirmOmissions(now)
		}
	}
}

// confirmOmissions begins the second phase, or skips it if it is not needed.
func (f *Fetch) confirmOmissions(now time.Duration) {
	if !f.omitted || !f.isConsistent() || mutant.On(mutant.OmissionByQuorum) {
		f.gather.q.Mode &^= wire.ListMayOmit // A refill must include its tombstones, because no later phase would check omitted tombstones with the other owners.
		f.beginRefills(now)
		return
	}
	if slices.ContainsFunc(f.order, func(b foci.BackendID) bool { return f.best(b, (*source).mayRespond) == nil }) {
		f.keepTombstones()
		return
	}
	for len(f.unasked) > 0 {
		f.askGroup(0)
	}
	f.phase = awaitingAll
	f.waitBriefly(now, max(f.hedge(), distantWait))
	if len(f.open) == 0 {
		f.beginRefills(now)
	}
}

// waitBriefly limits the wait for responses that the listing can do without. The limit grows with the time that the
// earlier responses took, and leaves time for another Fetch.
func (f *Fetch) waitBriefly(now, least time.Duration) {
	f.WakeAt(now + min(least+now-f.began, (f.Config().Deadline-now)/2))
}

// keepTombstones ends the Fetch, so that the page is fetched with its tombstones. Later pages try again to omit
// tombstones, but less and less often, because each attempt may wait for the same unavailable owner.
func (f *Fetch) keepTombstones() {
	f.again, f.walk.omitFrom = true, 2*f.walk.asked
	f.Finish(nil)
}

// beginRefills forms the page from the responses that have arrived.
func (f *Fetch) beginRefills(now time.Duration) {
	for _, b := range f.order {
		if s := f.best(b, (*source).hasResponded); s != nil {
			f.gather.sources = append(f.gather.sources, s)
		}
	}
	clear(f.open)
	f.phase, f.gather.rounds = refilling, 1
	f.refill(now)
}

// refill starts the next round of refills once the previous round has ended, or finishes the page.
func (f *Fetch) refill(now time.Duration) {
	if len(f.open) > 0 {
		return
	}
	for _, s := range f.gather.refills() {
		f.send(s, s.end(&f.gather.q))
	}
	f.waitBriefly(now, f.hedge())
	if len(f.open) == 0 {
		f.Finish(nil)
	}
}

// Woken implements [quorum.Steps].
func (f *Fetch) Woken(now time.Duration, expired bool) {
	for _, s := range f.open {
		f.walk.slow[s.Backend] = true
	}
	switch {
	case f.phase == refilling:
		f.Finish(nil)
	case expired:
		f.fail()
	case f.phase == awaitingAll:
		f.keepTombstones()
	case len(f.unasked) > 0:
		f.askGroup(wire.AllKeys)
		f.WakeAt(now + f.hedge())
	}
}

func (f *Fetch) fail() {
	msg := fmt.Sprintf("some keys cannot be listed, because fewer than %d of their %d replicas responded", f.quorum.Need, len(f.quorum.Groups))
	f.Finish(f.Explain(foci.NoQuorum, msg, "run foci node ls to see which nodes are down"))
}
