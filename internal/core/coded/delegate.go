package coded

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Delegates describes the nodes that a [Delegate] should prefer. The zero value prefers the nearest owner.
type Delegates struct {
	// Local names a backend of the client's own node, in one of the bucket's groups. It is zero if there is none.
	Local wire.Target
	// Down lists the groups whose owners probably cannot respond. They are asked last.
	Down []foci.Group
}

// Delegate stores a chunk for a client. It sends the chunk to one node, which runs a [Write].
//
// If that node fails, stalls or is busy, Delegate sends the chunk to the next owner. After a few failures, or if the bucket is
// not coding, Delegate stores full copies itself. Every attempt stores the same record, so attempts may overlap.
type Delegate struct {
	quorum.Stages
	spread *spread
	copies *quorum.Write // copies is set once the write has fallen back to full copies.
}

// NewDelegate returns the machine for a chunk whose version is already set.
func NewDelegate(cfg quorum.Config, chunk record.Record, nodes Delegates) *Delegate {
	s := &spread{chunk: chunk, nodes: nodes}
	s.Driver = quorum.NewDriver(cfg, s)
	return &Delegate{spread: s}
}

// Start implements [quorum.Machine].
func (d *Delegate) Start(now time.Duration) quorum.Out {
	return d.Begin(now, d.spread, func(now time.Duration) quorum.Out {
		if d.spread.Err() != errNotSpread {
			return d.End()
		}
		d.copies = quorum.NewChunk(*d.spread.Config(), d.spread.chunk)
		return d.Begin(now, d.copies, nil)
	})
}

// Result returns the chunk's version after Out.Done. After an error, any replica may have stored the chunk.
func (d *Delegate) Result() (foci.Version, error) {
	if d.copies != nil {
		return d.copies.Result()
	}
	return d.spread.chunk.Version, d.spread.Err()
}

const (
	// maxFailures is how many nodes may fail before the client stores full copies. A busy node does not count, because
	// full copies would add to the load.
	maxFailures = 3
	// busyPause is the delay before the nodes are asked again, if all of them were busy.
	busyPause = 50 * time.Millisecond
)

var errNotSpread = foci.Errorf(foci.NoQuorum, "no node could store the chunk in all groups")

// spread asks the nodes, one at a time, to store a chunk in all groups.
type spread struct {
	*quorum.Driver
	chunk    record.Record
	nodes    Delegates
	unasked  []wire.Target // unasked lists the nodes that remain in this round, best first.
	busy     []wire.Target // busy lists the nodes for the next round.
	failures int
}

// Begin implements [quorum.Steps].
func (s *spread) Begin(now time.Duration) {
	plan := &s.Config().Plan
	s.unasked, s.busy = nil, nil
	if !plan.Erasure.IsCoding() || !s.chunk.IsCodable() {
		s.Finish(errNotSpread)
		return
	}
	if slices.Contains(plan.Groups, s.nodes.Local.Group) {
		s.unasked = append(s.unasked, s.nodes.Local)
	}
	for _, down := range [...]bool{false, true} {
		for _, g := range plan.Groups {
			if slices.Contains(s.nodes.Down, g) == down {
				s.unasked = append(s.unasked, wire.Target{Group: g})
			}
		}
	}
	s.askNext(now)
}

func (s *spread) askNext(now time.Duration) {
	switch cfg := s.Config(); {
	case now >= cfg.Deadline:
		s.Woken(now, true)
	case s.failures >= maxFailures, len(s.unasked)+len(s.busy) == 0:
		s.Finish(errNotSpread)
	case len(s.unasked) == 0:
		s.unasked, s.busy = s.busy, nil
		s.WakeAt(now + busyPause)
	default:
		to := s.unasked[0]
		s.unasked = s.unasked[1:]
		s.Send(to.Group, &wire.Store{Target: to, Record: s.chunk, Access: cfg.Access, LockOptions: cfg.LockOptions, Spread: true, Level: cfg.Level})
	}
}

// Answered implements [quorum.Steps].
func (s *spread) Answered(now time.Duration, q wire.Aimed, a *quorum.Answer) {
	to, err := q.Aim(), a.Err
	if _, ok := a.Msg.(*wire.StoreReply); err == nil && !ok {
		err = foci.Errorf(foci.Protocol, "the response has an unexpected type (%T)", a.Msg)
	}
	if err == nil || isFinal(err) {
		s.Finish(err)
		return
	}
	if s.Fail(to.Group, a, err); foci.KindOf(err) == foci.Busy {
		s.busy = append(s.busy, wire.Target{Group: to.Group, Backend: to.Backend})
	} else {
		s.failures++
	}
	s.askNext(now)
}

// isFinal reports whether every other node would fail in the same way.
func isFinal(err error) bool {
	switch foci.KindOf(err) {
	case foci.TooLarge, foci.Denied, foci.Conflict, foci.ClockAhead, foci.BelowWatermark:
		return true
	}
	return errors.Is(err, foci.ErrQuotaExceeded) || errors.Is(err, foci.ErrNoSpace) || errors.Is(err, foci.ErrFileSystem) || errors.Is(err, foci.ErrLocked)
}

// Woken implements [quorum.Steps].
func (s *spread) Woken(now time.Duration, expired bool) {
	if expired {
		s.Finish(s.Explain(foci.OutcomeUnknown, "no node has stored the chunk before the deadline", "run foci node ls to see which nodes are down"))
		return
	}
	s.askNext(now)
}
