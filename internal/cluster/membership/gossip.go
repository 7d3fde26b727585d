package membership

import (
	"math/rand/v2"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	// gossipEvery is the minimum interval between gossip rounds. Changes that
	// arrive in between are batched into one message.
	gossipEvery  = 20 * time.Millisecond
	leaveTimeout = 300 * time.Millisecond // how long Leave waits for responses
)

// gossip sends changed routes to other members.
type gossip struct {
	*env
	kick             chan struct{}                                            // capacity 1; signals that there are changes to send
	acceptableRoutes func(to mesh.Identity, routes []wire.Route) []wire.Route // filters routes to those that the peer would accept
	exchange         func(foci.NodeID)                                        // queues an exchange of routes with a peer
}

// wake starts a round of gossip.
func (g *gossip) wake() {
	wait.Signal(g.kick)
}

// run gossips until the process ends.
func (g *gossip) run() {
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-g.kick:
		}
		g.sendChanges(nil)
		if !g.pause(gossipEvery) {
			return
		}
	}
}

// sendChanges sends the pending changes and returns the number of messages. If the done callback is not
// nil, it is called once per message, when the response arrives or the message is lost.
func (g *gossip) sendChanges(done func()) (sent int) {
	tells, msgs := g.view.flush(g.cfg.Node, g.epoch())
	for i := range tells {
		if g.sendTo(tells[i].To, &msgs[i], done) {
			sent++
		}
	}
	return sent
}

func (g *gossip) sendTo(to foci.NodeID, msg *wire.Routes, done func()) bool {
	l := g.mesh.Peer(to)
	if l == nil {
		g.view.finishSend(to)
		return false
	}
	msg.Routes = g.acceptableRoutes(l.Peer(), msg.Routes)
	msg.Locations = g.locationsOf(msg.Routes)
	err := l.Send(&mesh.Request{
		Class: foci.State, Method: wire.MethodRoutes, Header: msg.Append(nil),
		Done: func(r *mesh.Reply, err error) {
			g.view.finishSend(to)
			if err == nil {
				g.handleResponse(to, r)
			}
			if done != nil {
				done()
			}
		},
	})
	if err != nil {
		g.view.finishSend(to)
		return false
	}
	g.counters.gossipSent.Add(1)
	return true
}

// handleResponse queues an exchange if the response to gossip shows that the peer has newer routes or
// a newer layout. It must not block, as it runs on the goroutine that reads the channel.
func (g *gossip) handleResponse(to foci.NodeID, r *mesh.Reply) {
	var theirs wire.Routes
	if codec.Unmarshal(r.Header, &theirs) != nil {
		return // the next anti-entropy exchange catches up
	}
	if len(theirs.Routes) > 0 || theirs.Epoch > g.epoch() {
		g.exchange(to)
	}
}

// Leave notifies every peer that this process is leaving, and waits up to leaveTimeout for the
// responses.
func (g *gossip) Leave() {
	if g.view.leave(g.cfg.Host.Wall()) != nil {
		return // this is a transport client, which nodes do not track, or our route is invalid; peers expire the route eventually
	}
	responded := make(chan struct{}, foci.MaxNodes)
	end := time.NewTimer(leaveTimeout)
	defer end.Stop()
	for n := g.sendChanges(func() { responded <- struct{}{} }); n > 0; n-- {
		select {
		case <-responded:
		case <-end.C:
			return
		}
	}
}

// flush removes the pending gossip and returns the recipients and their
// messages.
func (v *view) flush(self foci.NodeID, epoch foci.Epoch) ([]route.Gossip, []wire.Routes) {
	v.mu.Lock()
	defer v.mu.Unlock()
	tells := v.spread.Flush(self, rand.IntN)
	msgs := make([]wire.Routes, len(tells))
	for i := range tells {
		for _, id := range tells[i].Nodes {
			if e, ok := v.routes.Entry(id); ok {
				msgs[i].Routes = append(msgs[i].Routes, e)
			}
		}
		msgs[i].Epoch, msgs[i].Routes = epoch, wire.FitRoutes(msgs[i].Routes)
	}
	return tells, msgs
}

// finishSend records that a message returned by flush has received a response or was lost.
func (v *view) finishSend(to foci.NodeID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.spread.Finished(to)
}

// leave removes the addresses from our own route, which gossip then sends to every peer.
func (v *view) leave(now int64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.spread.Leave()
	return v.routes.Move(nil, now)
}
