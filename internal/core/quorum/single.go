package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// Single sends one request to one replica and returns its response. There is no quorum,
// and the caller handles StaleLayout.
type Single struct {
	msg    codec.Message
	group  foci.Group
	answer Answer
	done   bool
}

// NewSingle returns a machine that sends m to group g. The caller must already have set the target
// of m.
func NewSingle(g foci.Group, m codec.Message) *Single { return &Single{msg: m, group: g} }

// Start implements [Machine].
func (s *Single) Start(time.Duration) Out {
	return Out{Asks: []Ask{{Group: s.group, Msg: s.msg}}}
}

// Answer records the response and finishes the operation.
func (s *Single) Answer(_ time.Duration, _ RequestID, a Answer) Out {
	if s.done {
		return Out{}
	}
	s.answer, s.done = a, true
	return Out{Done: true}
}

// Wake does nothing, because the request has its own deadline.
func (s *Single) Wake(time.Duration) Out { return Out{} }

// Replan does nothing, because the request itself specifies its layout.
func (s *Single) Replan(time.Duration, Plan) Out { return Out{} }

// Idle reports whether the response has arrived.
func (s *Single) Idle() bool { return s.done }

// Result returns the response after Out.Done.
func (s *Single) Result() Answer { return s.answer }
