package quorum

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/invariant"
)

// Stages runs several machines in sequence as one operation. The embedding type begins the
// first stage in its Start method.
type Stages struct {
	stage Machine
	next  func(now time.Duration) Out // next runs when the stage is done. If it is nil, the caller gets the result.
	first RequestID                   // first is the ID of the current stage's first request.
	ended []bool                      // ended marks the finished requests of all stages.
	wake  time.Duration
	over  bool // over reports whether the caller has its result.
}

// Begin starts a stage, and calls the next function when the stage is done. If that function is
// nil, the operation ends with the stage.
func (s *Stages) Begin(now time.Duration, m Machine, next func(time.Duration) Out) Out {
	s.first, s.stage, s.next = RequestID(len(s.ended)), m, next
	return s.pass(now, m.Start(now))
}

// pass renumbers a stage's requests. If the stage is done, pass also starts the next stage and
// combines their output.
func (s *Stages) pass(now time.Duration, out Out) Out {
	for i := range out.Asks {
		out.Asks[i].RequestID += s.first
		invariant.Check(int(out.Asks[i].RequestID) == len(s.ended), "the requests of a stage are numbered in order")
		s.ended = append(s.ended, false)
	}
	s.wake = out.Wake
	switch {
	case !out.Done:
		return out
	case s.next == nil:
		s.over = true
		return out
	}
	more := s.next(now)
	more.Asks = append(slices.Clone(out.Asks), more.Asks...)
	return more
}

// End finishes the operation for the caller. The last stage may still send requests, such as
// hints.
func (s *Stages) End() Out {
	s.over, s.wake = true, 0
	return Out{Done: true}
}

// Answer handles the result of a replica request.
func (s *Stages) Answer(now time.Duration, request RequestID, a Answer) Out {
	if int(request) >= len(s.ended) || s.ended[request] {
		return Out{Wake: s.wake}
	}
	s.ended[request] = true
	if request < s.first {
		return Out{Wake: s.wake}
	}
	return s.pass(now, s.stage.Answer(now, request-s.first, a))
}

// Wake must be called at the time in Out.Wake.
func (s *Stages) Wake(now time.Duration) Out { return s.pass(now, s.stage.Wake(now)) }

// Replan switches to a newer layout.
func (s *Stages) Replan(now time.Duration, p Plan) Out { return s.pass(now, s.stage.Replan(now, p)) }

// Idle reports whether the operation has ended and no request is open.
func (s *Stages) Idle() bool { return s.over && !slices.Contains(s.ended, false) }
