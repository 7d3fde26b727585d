package feed

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// patience is how long a phase waits for the remaining backends once every token range has a quorum.
	patience = 250 * time.Millisecond
	// startPatience replaces patience in the first round. A backend that misses the first round is later read from the
	// start of its log.
	startPatience = 2 * time.Second
	// maxOpen is the number of open records at which the follower stops reading a log.
	maxOpen = 4 * wire.MaxChanges
)

// Round is the state machine of one round. Even a failed round updates its follower, but no change is lost.
type Round struct {
	*quorum.Driver
	f      *Follower
	layout Layout
	groups []foci.Group

	began      time.Duration
	beganWall  int64
	phase      phase
	hurried    bool                             // hurried reports that the phase ends once [patience] has elapsed.
	waiting    int                              // waiting counts the open requests of this phase.
	unanswered map[source]int                   // unanswered counts each backend's open, failed and omitted requests of this phase.
	pages      map[source]*page                 // pages holds the responses of the first phase.
	sought     map[*wire.Locate][]*vote         // sought holds the response counters that each request updates.
	responded  bool                             // responded reports that every token range had a quorum in the first phase.
	noticed    map[foci.Group][]wire.TokenRange // noticed holds the ranges in which each group became suspect in this round.
	batch      Batch
}

type phase uint8

const (
	reading phase = iota + 1
	locating
)

// page is a response and the cursor of its request.
type page struct {
	*wire.ChangesReply
	from wire.LogCursor
}

// Round returns the machine for the next round. The plan in cfg must come from the layout l. If a replica has a newer layout, the
// round ends early, and the caller must use that layout for the next round.
func (f *Follower) Round(cfg quorum.Config, l Layout) *Round {
	r := &Round{f: f, layout: l, groups: cfg.Plan.Groups, pages: map[source]*page{}, noticed: map[foci.Group][]wire.TokenRange{}}
	r.Driver = quorum.NewDriver(cfg, r)
	return r
}

// Result returns the round's batch. It fails if the round found nothing new because a token range had no quorum.
func (r *Round) Result() (Batch, error) {
	r.batch.Through = r.f.cursor.Through
	return r.batch, r.Err()
}

// quorum returns the size of a quorum.
func (r *Round) quorum() int { return len(r.f.cursor.Groups)/2 + 1 }

// Begin implements [quorum.Steps].
func (r *Round) Begin(now time.Duration) {
	if r.phase != 0 {
		r.batch.More = true
		r.Finish(nil)
		return
	}
	cfg, f := r.Config(), r.f
	r.began, r.beganWall = now, max(cfg.Clock(), 1)
	f.follow(cfg.Plan.Groups, r.layout)
	r.enter(reading, now+(cfg.Deadline-now)/2)
	pins := f.pins()
	for _, g := range f.cursor.Groups {
		for _, k := range g.Backends {
			q := &wire.Changes{Target: wire.Target{Backend: k.Backend}, Bucket: f.filter.Bucket, Prefix: f.filter.Prefix, Locks: f.filter.Locks, From: k.Log}
			if !f.Started() {
				q.From = wire.LogCursor{Next: wire.LogEnd}
			}
			if pins[source{g.Group, k.Backend}].records < maxOpen {
				r.send(g.Group, q)
			} else {
				r.unanswered[source{g.Group, k.Backend}]++
			}
		}
	}
	r.advance(now)
}

// enter starts a phase that ends at the given time, or at the deadline if that time is zero.
func (r *Round) enter(p phase, end time.Duration) {
	r.phase, r.hurried, r.waiting, r.unanswered = p, false, 0, map[source]int{}
	r.WakeAt(end)
}

func (r *Round) send(g foci.Group, q wire.Aimed) {
	r.waiting++
	r.unanswered[source{g, q.Aim().Backend}]++
	r.Send(g, q)
}

// Answered implements [quorum.Steps].
func (r *Round) Answered(now time.Duration, q wire.Aimed, a *quorum.Answer) {
	g, valid := q.Aim().Group, false
	switch q := q.(type) {
	case *wire.Changes:
		if r.phase != reading {
			return
		}
		m, ok := a.Msg.(*wire.ChangesReply)
		if valid = a.Err == nil && ok && m.Cursor.Next != wire.LogEnd; valid {
			r.pages[source{g, q.Backend}] = &page{m, q.From}
		}
	case *wire.Locate:
		m, ok := a.Msg.(*wire.Located)
		if valid = a.Err == nil && ok && len(m.Records) == len(q.Records); valid {
			for i, v := range r.sought[q] {
				v.add(m.Records[i])
			}
		}
	}
	r.waiting--
	if valid {
		r.unanswered[source{g, q.Aim().Backend}]--
	} else {
		if a.Err == nil {
			a.Err = foci.Errorf(foci.Protocol, "group %d: the response does not match the request", g)
		}
		r.Fail(g, a, a.Err)
	}
	r.advance(now)
}

// hasQuorum reports whether, in every token range, a quorum of the owners has responded to all requests of this phase.
func (r *Round) hasQuorum() bool {
	return r.layout.Covers(r.groups, r.quorum(), func(g foci.Group, b foci.BackendID) bool { return r.unanswered[source{g, b}] == 0 })
}

// advance ends the phase if no request is open, and limits the wait for the other backends once a quorum has responded.
func (r *Round) advance(now time.Duration) {
	switch {
	case r.waiting == 0:
		r.Woken(now, false)
	case r.hurried || !r.hasQuorum():
	case r.f.Started():
		r.hurried = true
		r.WakeAt(now + patience)
	default:
		r.hurried = true
		r.WakeAt(now + startPatience)
	}
}

// Woken implements [quorum.Steps]. It ends the current phase.
func (r *Round) Woken(now time.Duration, expired bool) {
	if r.phase == reading {
		r.responded = r.hasQuorum()
		if !r.f.Started() {
			r.Finish(r.start())
			return
		}
		r.takePages(now)
		r.enter(locating, 0)
		if !expired {
			r.locate()
			r.advance(now)
			return
		}
	}
	r.settle(now)
	r.conclude(now)
	var err error
	if !r.responded && len(r.batch.Changes) == 0 && !r.batch.More {
		err = r.noQuorum()
	}
	r.Finish(err)
}

func (r *Round) noQuorum() error {
	return r.Explain(foci.NoQuorum, "too few groups are available to report changes", "run foci node ls to see which nodes are down")
}

// start sets the first cursor, if every token range has a quorum.
func (r *Round) start() error {
	if !r.responded {
		return r.noQuorum()
	}
	c := &r.f.cursor
	for i := range c.Groups {
		g := &c.Groups[i]
		r.moveCursors(g)
		// A backend without a cursor cannot report that its disk was replaced. Setting Shrunk makes the follower compare the
		// group's watermarks to detect lost records.
		sum, drained := r.drained(g)
		g.Watermarks, g.Shrunk, g.Epoch = sum, !drained, r.Config().Plan.Epoch
		t := r.f.trails[g.Group]
		t.layout, t.epoch, t.unknown = r.layout, g.Epoch, r.undrained(g)
	}
	c.Through, c.Visible, c.Holders = r.beganWall, uint8(r.Config().Holders()), r.holders()
	return nil
}
