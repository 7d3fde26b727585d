package feed

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// firstGuess is how long a record must have been undecided before it is reported. Most such records are on
	// their way to a quorum. The delay doubles with each report, up to lastGuess.
	firstGuess = 500 * time.Millisecond
	lastGuess  = 30 * time.Second
	// giveUp is the age at which a reported record is settled without a quorum. Anti-entropy normally spreads the record long
	// before, and each replica that receives it later lists it again.
	giveUp = 10 * time.Minute
)

// openRecord is a record that a log has listed, and that is not settled.
type openRecord struct {
	wire.Changed
	pins  []pin
	since time.Duration // since is when the record was first listed.
	// clear is a wall clock time. This record does not keep Through from advancing up to that time. If the record was
	// acknowledged before that time, the follower has already reported it after the acknowledgement.
	clear   int64
	guessAt time.Duration // guessAt is the earliest time of the next report while the record is undecided.
	vote    vote
}

// vote counts the owners' responses about a record in one round.
type vote struct {
	responses int
	absent    int
	covered   int
	present   int // present includes settled.
	settled   int
}

func (v *vote) add(p wire.Presence) {
	switch v.responses++; p {
	case wire.Absent:
		v.absent++
	case wire.Covered:
		v.covered++
	case wire.Settled:
		v.settled++
		v.present++
	case wire.Present:
		v.present++
	}
}

// takePages turns the records of this round's pages into open records, and moves the cursors past them.
func (r *Round) takePages(now time.Duration) {
	f := r.f
	f.recent.expire(now)
	open := make(map[recordKey]*openRecord, len(f.open))
	for _, o := range f.open {
		o.vote, open[keyOf(&o.Changed)] = vote{}, o
	}
	for i := range f.cursor.Groups {
		g := &f.cursor.Groups[i]
		for _, k := range g.Backends {
			from := source{g.Group, k.Backend}
			p := r.pages[from]
			if p == nil {
				continue
			}
			if p.Cursor.Birth != p.from.Birth || p.Cursor.Next < p.from.Next { // The page begins at the start of another log.
				p.from = wire.LogCursor{}
				f.unpin(from)
			}
			for _, c := range p.Records {
				key := keyOf(&c)
				if f.recent.has(key) {
					continue
				}
				if open[key] == nil {
					open[key] = &openRecord{Changed: c, since: now, clear: f.cursor.Through, guessAt: now + firstGuess}
					f.open = append(f.open, open[key])
				}
				r.listed(open[key], pin{from, p.from})
			}
			r.batch.More = r.batch.More || !p.Drained
		}
		f.trails[g.Group].extend(g, r.layout, r.Config().Plan.Epoch)
		r.moveCursors(g)
		r.examine(g)
	}
}

// listed notes that a page lists an open record. An owner that lists a record need not be asked about it.
func (r *Round) listed(o *openRecord, p pin) {
	if slices.ContainsFunc(o.pins, func(have pin) bool { return have.source == p.source }) {
		return
	}
	o.pins = append(o.pins, p)
	if r.layout.Owner(p.group, &o.Changed) == p.backend {
		o.vote.add(wire.Present)
	}
}

// unpin forgets the pages of a log that has been replaced.
func (f *Follower) unpin(s source) {
	for _, o := range f.open {
		o.pins = slices.DeleteFunc(o.pins, func(p pin) bool { return p.source == s })
	}
}

// visible returns how many owners must have settled a record to prove that it is not new. One owner proves it for a record that
// arrived while the feed was running. A record that arrived earlier was visible at the start only if enough replicas held it.
func (r *Round) visible() int {
	if mutant.On(mutant.SettledByOne) {
		return 1
	}
	return min(int(r.f.cursor.Visible), r.quorum())
}

// locate asks the owners about each open record, unless the pages have shown that the record is new and on a quorum.
func (r *Round) locate() {
	f, pins := r.f, r.f.pins()
	r.sought = map[*wire.Locate][]*vote{}
	var unsure []*openRecord
	for _, o := range f.open {
		if listed := o.vote.present; listed < r.quorum() || len(f.cursor.Groups)-listed >= r.visible() {
			o.vote, unsure = vote{}, append(unsure, o)
		}
	}
	for _, g := range f.cursor.Groups {
		owned := map[source][]*openRecord{}
		for _, o := range unsure {
			owner := source{g.Group, r.layout.Owner(g.Group, &o.Changed)}
			owned[owner] = append(owned[owner], o)
		}
		for _, k := range g.Backends {
			owner := source{g.Group, k.Backend}
			p, isPinned := pins[owner]
			if !isPinned {
				p.from = k.Log
			}
			if r.pages[owner] == nil && p.records < maxOpen { // The backend has just failed to respond.
				r.unanswered[owner]++
				continue
			}
			for some := range slices.Chunk(owned[owner], wire.MaxChanges) {
				r.seek(owner, p.from, some)
			}
		}
	}
}

func (r *Round) seek(owner source, settled wire.LogCursor, records []*openRecord) {
	q := &wire.Locate{Target: wire.Target{Backend: owner.backend}, Bucket: r.f.filter.Bucket, Settled: settled}
	for _, o := range records {
		q.Records, r.sought[q] = append(q.Records, o.Changed), append(r.sought[q], &o.vote)
	}
	r.send(owner.group, q)
}

// settle decides each open record from the owners' responses.
func (r *Round) settle(now time.Duration) {
	r.f.open = slices.DeleteFunc(r.f.open, func(o *openRecord) bool {
		report, settled := r.decide(now, o)
		if report {
			r.batch.Changes = append(r.batch.Changes, o.Changed)
		}
		return settled
	})
}

func (r *Round) decide(now time.Duration, o *openRecord) (report, settled bool) {
	switch v, q := &o.vote, r.quorum(); {
	case v.settled >= r.visible():
		return false, true
	case v.present >= q, v.present > 0 && mutant.On(mutant.MinoritySettled):
		r.f.recent.add(keyOf(&o.Changed))
		return true, true
	case v.responses < q:
		return false, false
	case v.present == 0 && v.covered > 0: // The object was destroyed.
		return true, true
	case now-o.since >= giveUp:
		return true, true
	case v.absent >= q: // The record had not been acknowledged when the round began.
		o.clear = r.beganWall
		return false, false
	case now >= o.guessAt: // If the record has been acknowledged, the consumer's read will find it.
		o.clear, o.guessAt = r.beganWall, now+min(now-o.since, lastGuess)
		return true, false
	}
	return false, false
}
