package pathfinder

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/handshake"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// relayed returns the message that a relay sends to the target node. Normally the request is
// wrapped with the requester's identity, so that it runs with the requester's rights.
//
// If the requester is a member, or if peers are not authenticated, the request is sent unwrapped. It then runs with the
// relay's rights.
func relayed(in *mesh.Incoming, f *wire.Forward) (wire.Method, []byte) {
	requester := &in.From
	if requester.Rights.Everything() && (requester.Principal == "" || requester.Principal.IsNode()) {
		return f.Method, f.Header
	}
	return wrapped(requester, wire.Relayed{Method: f.Method, Header: f.Header})
}

// wrapped adds the requester's identity to the request m, and encodes the result.
func wrapped(requester *mesh.Identity, m wire.Relayed) (wire.Method, []byte) {
	m.Requester, m.Rights = requester.Principal, requester.Rights
	return wire.MethodRelayed, m.Append(make([]byte, 0, len(m.Header)+256))
}

// Unwrap restores the original request from a relayed one. The request runs
// with the principal and rights of the requester, not the relay, and is charged
// to the requester. Only members may relay. A requester whose name is on the deny list of the certs
// argument is rejected even if the relay accepted it. If Unwrap returns false, it has already
// failed the request.
func Unwrap(in *mesh.Incoming, certs *auth.Certificates) bool {
	var m wire.Relayed
	switch err := codec.Unmarshal(in.Header, &m); {
	case !in.From.Who().Member:
		in.Fail(&foci.Error{Kind: foci.Denied, Msg: "only members of the cluster relay requests", Fix: "send the request directly, or send a forward request to a relay"})
		return false
	case err != nil:
		in.Fail(err)
		return false
	case !wire.Relayable(m.Method, in.Class):
		in.Fail(foci.Errorf(foci.Denied, "%v cannot be relayed in traffic class %v", m.Method, in.Class))
		return false
	}
	relay := in.From
	in.Method, in.Header, in.Buffered = m.Method, m.Header, m.Buffered
	in.From = mesh.Identity{
		Table: relay.Table, Addr: relay.Addr + handshake.RelaySuffix, Principal: m.Requester, Rights: m.Rights,
		Relay: relay.Principal,
	}
	if err := certs.DeniedName(m.Requester); err != nil {
		in.Fail(err)
		return false
	}
	if err := in.Rebill(in.From.Who()); err != nil {
		in.Fail(err)
		return false
	}
	return true
}
