package pathfinder

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// AsDistribute turns a store request into the request that uploads the payload to the forwarder.
// The request is not resent on another channel, because a ticket can be used only once.
func AsDistribute(q *mesh.Request, ticket uint64, copies int) {
	m := wire.Distribute{Ticket: ticket, Copies: uint8(copies), Header: q.Header}
	q.Method, q.Header, q.NoReplay = wire.MethodDistribute, m.Append(make([]byte, 0, len(q.Header)+16)), true
}

// AsCopy turns a store request for a target into a copy request for the forwarder. The copy request has no body.
func AsCopy(q *mesh.Request, ticket uint64, target foci.NodeID) {
	m := wire.Copy{Ticket: ticket, Node: target, Header: q.Header}
	q.Method, q.Header, q.NoReplay = wire.MethodCopy, m.Append(make([]byte, 0, len(q.Header)+32)), true
	q.Body, q.Sums, q.Source = nil, nil, nil
}

// UnwrapDistribute replaces a distribute request with the store request inside it, and marks the body
// for forwarding. If UnwrapDistribute returns false, it has already failed the request.
func UnwrapDistribute(in *mesh.Incoming) bool {
	var m wire.Distribute
	switch err := codec.Unmarshal(in.Header, &m); {
	case err != nil:
		in.Fail(err)
		return false
	case in.IsLocal():
		in.Fail(foci.Errorf(foci.Invalid, "a node cannot be its own forwarder: send the payload to each replica"))
		return false
	}
	in.Method, in.Header = wire.MethodStore, m.Header
	in.Distribute(m.Ticket, int(m.Copies))
	return true
}

// Copy serves a copy request. The caller has checked the requester's right to write. The copy is sent over this node's
// own link to the target, so it uses this node's preferred route table. It never goes through a relay.
func (p *Paths) Copy(in *mesh.Incoming, m *wire.Copy) {
	switch {
	case !wire.Relayable(wire.MethodStore, in.Class):
		in.Fail(foci.Errorf(foci.Denied, "a payload cannot be forwarded in traffic class %v", in.Class))
		return
	case m.Node == p.cfg.Self:
		in.Fail(foci.Errorf(foci.Invalid, "the target of the copy is the forwarder itself: send the request directly"))
		return
	}
	to := &mesh.CopyTo{Ticket: m.Ticket, Node: m.Node}
	to.Method, to.Header = p.copyHeader(&in.From, m.Header)
	if l := p.Link(m.Node); l != nil && l.Up() {
		to.Target = l
	}
	if trace := m.Store.Trace; trace.Noted() {
		host, target, began := p.cfg.Host, m.Node.Short(), p.cfg.Host.Now()
		host.Note(trace, "copy for group %d requested: forwarding the payload to node %s, class %v", m.Store.Group, target, in.Class)
		to.Ended = func(err error) {
			took := (host.Now() - began).Round(10 * time.Microsecond)
			if err != nil {
				host.Note(trace, "copy to node %s failed after %v: %v", target, took, err)
			} else {
				host.Note(trace, "copy acknowledged by node %s after %v", target, took)
			}
		}
	}
	in.Copy(to)
}

// copyHeader returns the message that a forwarder sends to a target. The message carries the requester's
// identity, so that the target applies the requester's rights, limits and deny list entries.
//
// A storage node's request is sent unwrapped instead. Object lock trusts the repairs of storage nodes, and a wrapped
// request cannot prove that its requester is a storage node.
func (p *Paths) copyHeader(requester *mesh.Identity, header []byte) (wire.Method, []byte) {
	if requester.Role == foci.RoleData && requester.Who().Member && p.cfg.Unlisted != nil && !p.cfg.Unlisted(requester.Node) {
		return wire.MethodStore, append([]byte(nil), header...)
	}
	return wrapped(requester, wire.Relayed{Method: wire.MethodStore, Header: header, Buffered: true})
}
