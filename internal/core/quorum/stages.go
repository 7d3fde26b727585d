package quorum

import (
	"slices"
	"time"
)

// Stages runs several machines in sequence as one operation. The embedding type begins the
// first stage in its Start method.
type Stages struct {
	stage Machine
	next  func(now time.Duration) Out // next runs when the stage is done. If it is nil, the caller gets the result.
	first RequestID                   // first is the ID of the current stage's first request.
	asked []stageRequest              // asked has the requests of all stages, by their IDs in the operation.
	wake  time.Duration
	over  bool // over reports whether the caller has its result.
}

type stageRequest struct {
	id    RequestID // id is the request's ID within its stage.
	ended bool
	// trailing is the finished stage that still wants the response, or nil; see [Stages.trail].
	trailing Machine
}

// Begin starts a stage, and calls the function argument named "next" when the stage is done. If that function is nil,
// the operation ends with the stage.
func (s *Stages) Begin(now time.Duration, m Machine, next func(time.Duration) Out) Out {
	s.first, s.stage, s.next = RequestID(len(s.asked)), m, next
	return s.pass(now, m.Start(now))
}

// pass renumbers a stage's requests. If the stage is done, pass also starts the next stage and
// combines their output.
func (s *Stages) pass(now time.Duration, out Out) Out {
	s.renumber(out.Asks, nil)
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

// renumber gives the requests of a stage their IDs in the operation.
func (s *Stages) renumber(asks []Ask, trailing Machine) {
	for i := range asks {
		s.asked = append(s.asked, stageRequest{id: asks[i].RequestID, trailing: trailing})
		asks[i].RequestID = RequestID(len(s.asked) - 1)
	}
}

// trail lets the stage that has just finished receive its remaining responses, so that the stage can still ask for hints.
func (s *Stages) trail() {
	for i := int(s.first); i < len(s.asked); i++ {
		if s.asked[i].trailing == nil {
			s.asked[i].trailing = s.stage
		}
	}
}

// End finishes the operation for the caller. The last stage may still send requests, such as
// hints.
func (s *Stages) End() Out {
	s.over, s.wake = true, 0
	return Out{Done: true}
}

// Answer handles the result of a replica request.
func (s *Stages) Answer(now time.Duration, request RequestID, a Answer) Out {
	if int(request) >= len(s.asked) || s.asked[request].ended {
		return Out{Wake: s.wake}
	}
	s.asked[request].ended = true
	switch r := s.asked[request]; {
	case r.trailing != nil:
		asks := r.trailing.Answer(now, r.id, a).Asks
		s.renumber(asks, r.trailing)
		return Out{Asks: asks, Wake: s.wake}
	case request < s.first:
		return Out{Wake: s.wake}
	default:
		return s.pass(now, s.stage.Answer(now, r.id, a))
	}
}

// Wake must be called at the time in Out.Wake.
func (s *Stages) Wake(now time.Duration) Out { return s.pass(now, s.stage.Wake(now)) }

// Replan switches to a newer layout.
func (s *Stages) Replan(now time.Duration, p Plan) Out { return s.pass(now, s.stage.Replan(now, p)) }

// Idle reports whether the operation has ended and no request is open.
func (s *Stages) Idle() bool {
	return s.over && !slices.ContainsFunc(s.asked, func(r stageRequest) bool { return !r.ended })
}
