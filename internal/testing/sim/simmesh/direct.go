package simmesh

import (
	"slices"

	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// sendDirect sends a request without a channel; see Config.Direct. The network may still lose,
// delay or duplicate the request and its response.
func (p *Process) sendDirect(to engine.Endpoint, q *Request) {
	peer := p.procs[slices.IndexFunc(p.procs, func(o *Process) bool { return o.At == to })]
	path, inc := engine.Path{From: p.At, To: to}, peer.Inc
	if q.sent++; q.Accepted != nil {
		q.Accepted(0, 0)
	}
	reply := func(answer any) {
		p.Network.Send(path.Back(), func() {
			if q.ended == 0 {
				q.end(answer, nil)
			}
		})
	}
	send := func() {
		q.doubled = p.Network.Send(path, func() {
			if peer.alive && peer.Inc == inc {
				q.executed++
				peer.Serve(q.Payload, reply)
			}
		})
	}
	if q.Hold != nil {
		q.Hold(send)
		return
	}
	send()
}

// announce immediately reports to p, and to the other running processes, which peers they can reach.
func (p *Process) announce() {
	for _, o := range p.procs {
		if o == p || !o.alive {
			continue
		}
		if p.listens {
			o.Changed(p.At, p.alive)
		}
		if o.listens && p.alive {
			p.Changed(o.At, true)
		}
	}
}
