package simmesh

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// Process is a simulated process across all of its restarts.
type Process struct {
	*Mesh
	At  engine.Endpoint
	Inc foci.Incarnation // current incarnation
	Up  bool             // the process is running and accepts connections
	// Serve is called for each request that arrives; reply may be called later,
	// or never.
	Serve func(payload any, reply func(answer any))
	// Changed is called when a peer becomes reachable or unreachable.
	Changed func(to engine.Endpoint, up bool)

	listens bool // other processes dial this process
	alive   bool
	links   []*Link
}

// Add registers a process. If the listens argument is true, other processes dial it.
func (m *Mesh) Add(at engine.Endpoint, listens bool) *Process {
	p := &Process{Mesh: m, At: at, listens: listens}
	m.procs = append(m.procs, p)
	return p
}

// Start starts a new incarnation, with a link to every listening process that shares a route
// table with p.
func (p *Process) Start() {
	p.Inc++
	p.Up, p.alive = true, true
	p.links = nil
	if p.Direct {
		p.announce()
		return
	}
	for _, to := range p.procs {
		if shared := p.Shared(p.At, to.At); to.listens && to != p && len(shared) > 0 {
			p.links = append(p.links, p.newLink(to, shared))
		}
	}
	p.beats()
}

// Link returns the link to an endpoint, or nil.
func (p *Process) Link(to engine.Endpoint) *Link {
	for _, l := range p.links {
		if l.to.At == to {
			return l
		}
	}
	return nil
}

// Crash kills the process, whatever it is doing. Its pending requests never end. The next
// Start increments Inc.
func (p *Process) Crash() {
	p.Restarts += count(p.listens)
	p.Up, p.alive = false, false
	if p.Direct {
		p.announce()
	}
	for _, l := range p.links {
		l.dead = true
	}
	p.links = nil
	for _, c := range p.conns {
		switch {
		case c.to == p:
			c.accepted = false
			c.reset()
		case c.l.p == p && !c.broken:
			c.broken = true
			c.dropAtServer()
		}
	}
}

// Drain starts a graceful shutdown. The process announces on all channels that it accepts no more
// requests, and refuses new connections.
func (p *Process) Drain() {
	p.Drains++
	p.Up = false
	for _, c := range p.conns {
		if c.to == p && c.accepted && !c.broken {
			c.sendToClient(func() {
				if c.open && !c.closed {
					c.draining = true
					c.l.step(func(out []link.Effect, now time.Duration) []link.Effect { return c.l.m.Draining(out, now, c.id) })
				}
			})
		}
	}
}

// During returns a function that calls f only if the current incarnation is still running.
func (p *Process) During(f func()) func() {
	inc := p.Inc
	return func() {
		if p.Inc == inc && p.alive {
			f()
		}
	}
}

// beats starts the heartbeat of all links, which runs until the process ends.
func (p *Process) beats() {
	n := 0
	var beat func()
	beat = p.During(func() {
		if p.pingsStopped {
			return
		}
		for _, l := range p.links {
			l.beat(n%2 == 0)
		}
		n++
		p.Background(beatEvery, beat)
	})
	p.Background(p.UpTo(beatEvery), beat)
}
