package pathfinder

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Forward relays a peer's request to the node that the request names. It fails
// the request if this process has no channel to that node, and never uses a
// second relay.
func (p *Paths) Forward(in *mesh.Incoming, f *wire.Forward) {
	switch {
	case !wire.Relayable(f.Method, f.Class):
		in.Fail(foci.Errorf(foci.Denied, "method %d cannot be relayed in traffic class %v", f.Method, f.Class))
		return
	case f.Node == p.cfg.Self:
		in.Fail(foci.Errorf(foci.Invalid, "the target is this node: send the request directly"))
		return
	}
	l := p.Link(f.Node)
	if l == nil || !l.Up() {
		in.Fail(&foci.Error{Kind: foci.NoRoute, Msg: "the relay has no channel to node " + f.Node.Short()})
		return
	}
	if trace := wire.TraceOf(f.Method, f.Header); trace.Noted() {
		p.cfg.Host.Note(trace, "%v relayed to node %s, class %v", f.Method, f.Node.Short(), f.Class)
	}
	method, header := relayed(in, f)
	// Object lock trusts the writes of storage nodes, so a member that is not a storage node must not write or add
	// nodes under this node's identity. A backend's log still contains deleted records, so such a member must not read
	// a log by position either.
	trusted := method == wire.MethodStore || method == wire.MethodChange || method == wire.MethodPlaces || method == wire.MethodPullAt
	if trusted && in.From.Principal.IsNode() && p.cfg.Unlisted != nil && p.cfg.Unlisted(in.From.Node) {
		method, header = wrapped(&in.From, wire.Relayed{Method: f.Method, Header: f.Header})
	}
	in.Relay(l, f.Class, method, header)
}
