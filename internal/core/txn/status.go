package txn

import (
	"iter"
	"time"

	"github.com/foci-store/foci"
)

// Counters holds event counts since the machine was created.
type Counters struct {
	Submitted   uint64 `json:"submitted"`
	Refused     uint64 `json:"refused"`     // rejected by Submit
	Transmitted uint64 `json:"transmitted"` // requests sent, including resends
	Asked       uint64 `json:"asked"`       // Have requests sent before resending a body
	Resent      uint64 `json:"resent"`      // attempts after the first
	Stalls      uint64 `json:"stalls"`
	Backoffs    uint64 `json:"backoffs"` // delays after Busy and similar errors
	Parked      uint64 `json:"parked"`
	Unparked    uint64 `json:"unparked"` // requests sent because their peer became reachable again
	Done        uint64 `json:"done"`
	Failed      uint64 `json:"failed"`
	Expired     uint64 `json:"expired"` // failures caused by the deadline
	Late        uint64 `json:"late"`    // responses to finished requests or superseded attempts

	Forwarded        uint64 `json:"forwarded"`         // copy requests sent through a forwarder
	ForwardFallbacks uint64 `json:"forward_fallbacks"` // copy requests that were resent another way
}

// Counters returns the counters.
func (m *Machine) Counters() Counters { return m.stats }

// Status describes one pending request.
type Status struct {
	Leg      ReplicaRequestID `json:"leg"`
	Peer     foci.NodeID      `json:"peer"`
	Relay    foci.NodeID      `json:"via"` // zero: the path is direct
	Class    foci.Class       `json:"class"`
	Table    foci.Table       `json:"table"` // Table is the route table of the last attempt that was sent.
	State    string           `json:"state"`
	Mutation bool             `json:"mutation"`
	Size     int64            `json:"size"`
	Age      time.Duration    `json:"age_ns"`
	Attempts int              `json:"attempts"`
	Left     int              `json:"left"` // resends remaining
	Ref      any              `json:"-"`

	Forwarded bool `json:"forwarded"` // Forwarded marks a copy request. Relay is its forwarder.
	Copies    int  `json:"copies"`    // Copies is the number of copy requests that rely on this request's body.
}

// Pending yields the pending requests, in any order. The machine must not be used during the
// iteration.
func (m *Machine) Pending(now time.Duration) iter.Seq[Status] {
	return func(yield func(Status) bool) {
		for _, p := range m.timers {
			s := Status{
				Leg: p.id, Peer: m.peers[p.peer].id, Class: p.class, State: stateNames[p.state], Mutation: p.mutation,
				Size: p.size, Age: max(now, m.now) - p.submitted, Attempts: int(p.attempt), Left: int(p.resendsLeft), Ref: p.ref,
			}
			if p.lacksPath() {
				s.State = stateNames[parked] // report any request without a path as parked; the exact state does not matter to an operator
			}
			if s.Forwarded = p.isCopy(); p.upload != nil && !s.Forwarded {
				s.Copies = len(p.upload.copies)
			}
			if p.first != p.peer {
				s.Relay = m.peers[p.first].id
			}
			for n := p.log.n; n > 0; n-- {
				e := p.log.entry(n)
				if e == nil {
					break
				}
				if e.flags&wasSent != 0 {
					s.Table = foci.Table(e.table)
					break
				}
			}
			if !yield(s) {
				return
			}
		}
	}
}
