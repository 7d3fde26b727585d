package node

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// handlers returns the handlers of the replica methods. Package peer handles the methods that every
// mesh member serves.
func (n *Node) handlers() []serve.Handler {
	return []serve.Handler{
		serve.On(offCaller(n.query)), serve.On(n.fetch), serve.On(n.list), serve.On(n.buckets), serve.On(offCaller(n.await)), // get.go
		serve.On(offCaller(n.put)), serve.On(offCaller(n.have)), serve.On(n.prepare), // put.go
		serve.On(n.hint), serve.On(n.sums), serve.On(n.objects), serve.On(n.pull), serve.On(n.unnamed), serve.On(n.removed), // repair.go
		serve.On(n.serveKeeper), serve.On(n.change), // keeper_calls.go, layouts.go
		serve.On(func(in *mesh.Incoming, m *wire.Generations) { n.lives.Serve(in, m) }),
	}
}

// apart serves a slow request, such as a disk read, on its own goroutine. It rejects the request
// with Busy if no slot is free.
func (n *Node) apart(in *mesh.Incoming, serve func(*mesh.Incoming)) {
	pool := n.reads
	if in.Method == wire.MethodStatus {
		pool = n.reports
	}
	slot, err := pool.take(in.From.Who())
	if err != nil {
		in.Fail(err)
		return
	}
	n.tasks.Go(func() {
		free := func() { pool.release(slot) }
		if in.Canceled() { // a resend replaced the request, or the requester is gone
			in.Fail(foci.Errorf(foci.Canceled, "the request was canceled"))
			free()
			return
		}
		n.runningApart.serve(in, serve, free)
	})
}

// replica is [Node.backend] for requests whose responses count towards a quorum, such as gets, puts
// and listings. It also fails the request if the node's clock is skewed, or if the backend's
// directory may have been replaced or rolled back.
func (n *Node) replica(in *mesh.Incoming, t *wire.Target, id *foci.ID) *store.Backend {
	if a := n.skew.Load(); a != nil {
		in.Fail(a.Err())
		return nil
	}
	b := n.backend(in, t, id)
	if b == nil {
		return nil
	}
	if err := n.lives.Refusal(b.ID()); err != nil {
		in.Fail(err)
		return nil
	}
	if id == nil && !n.layout.Load().InSync(b.ID(), everything) { // a listing
		in.Fail(merging)
		return nil
	}
	return b
}

var everything = []ring.TokenRange{{First: 0, Last: math.MaxUint64}}

// merging is the error of a new owner that has not received all of its token range yet. Either the
// other replicas form a quorum, or the sender retries.
var merging = &foci.Error{Kind: foci.Busy, Msg: "the backend is taking over this token range and has not copied all of it yet", RetryAfter: 100 * time.Millisecond}

// holder is [Node.backend] for replica comparisons. It also fails the request unless the backend is
// known to be complete in the given token ranges, because other replicas must not synchronize with
// an incomplete backend.
func (n *Node) holder(in *mesh.Incoming, t *wire.Target, ranges []ring.TokenRange) *store.Backend {
	b := n.backend(in, t, nil)
	if b == nil {
		return nil
	}
	if !n.layout.Load().InSync(t.Backend, ranges) {
		in.Fail(merging)
		return nil
	}
	if err := n.lives.Refusal(b.ID()); err != nil {
		in.Fail(err)
		return nil
	}
	return b
}

// lost returns an error if a backend's directory is known to have lost data, and nil otherwise.
func (n *Node) lost(b foci.BackendID) error {
	if n.lives.Validate(b).Lost() {
		return n.lives.Refusal(b)
	}
	return nil
}

// backend returns the backend that serves a target. Otherwise it fails the request and returns nil.
//
// A request fails with StaleLayout if its ids have changed owners since its epoch; changes
// elsewhere on the ring do not matter. A request from a newer epoch fails with Busy, and the node
// fetches that layout.
func (n *Node) backend(in *mesh.Incoming, t *wire.Target, id *foci.ID) *store.Backend {
	s := n.layout.Load()
	if s == nil {
		in.Fail(&foci.Error{Kind: foci.NotReady, Msg: "this node has no layout", Fix: n.layoutRemedy()})
		return nil
	}
	if p := n.diverged.Load(); p != nil && t.Epoch <= max(s.Epoch, p.other) { // a later epoch may end the divergence
		in.Fail(p.err)
		return nil
	}
	since := s.LastSwitch()
	if id != nil {
		since = s.OwnedSince(id.Prefix())
	}
	switch {
	case t.Epoch < max(since, 1):
		in.FailWith(&wire.Error{Kind: foci.StaleLayout, Epoch: s.Epoch, Text: "the layout here is of epoch " + strconv.FormatUint(uint64(s.Epoch), 10)})
		return nil
	case t.Epoch > s.Epoch:
		if err := n.home.Refusal(); err != nil { // the newer layout cannot be saved
			in.Fail(err)
			return nil
		}
		n.fetchLayout()
		in.Fail(&foci.Error{Kind: foci.Busy, Msg: "this node is fetching the newer layout", RetryAfter: 50 * time.Millisecond})
		return nil
	case id != nil && s.Merging(t.Group, id.Prefix()):
		in.Fail(merging)
		return nil
	}
	which := t.Backend
	if id != nil {
		which, _, _ = s.Owner(t.Group, *id)
	}
	return n.usable(in, which, t.Group, s)
}

// usable returns a backend that can serve a request under layout s, or fails the request.
func (n *Node) usable(in *mesh.Incoming, which foci.BackendID, g foci.Group, s *layout.Snapshot) *store.Backend {
	b := n.served.find(which)
	if b.Backend == nil {
		in.Fail(foci.Errorf(foci.NotReady, "backend %v of group %d is not served by this node", which, g))
		return nil
	}
	if err := b.disk.Refusal(); err != nil {
		in.Fail(err)
		return nil
	}
	if e := b.Epoch(); e > s.Epoch {
		// The node is adopting a newer layout, or it adopted one earlier and has since lost it.
		n.fetchLayout()
		in.Fail(&foci.Error{
			Kind: foci.Busy, Where: "backend " + which.Short(), RetryAfter: 50 * time.Millisecond,
			Msg: fmt.Sprintf("uses the layout of epoch %d, but this node has the layout of epoch %d", e, s.Epoch), Fix: "start a node that has that layout",
		})
		return nil
	}
	n.runningApart.bind(in, b.disk)
	return b.Backend
}

// fetchLayout starts a search for a newer layout.
func (n *Node) fetchLayout() {
	if p := n.peer.Load(); p != nil {
		p.ClaimLayout()
	}
}

// joined returns the node's mesh peer. If a request arrives before the peer is set, joined fails the
// request and returns nil.
func (n *Node) joined(in *mesh.Incoming) *peer.Peer {
	p := n.peer.Load()
	if p == nil {
		in.Fail(errStarting)
	}
	return p
}

func groupText(g foci.Group) string { return strconv.FormatUint(uint64(g), 10) }
