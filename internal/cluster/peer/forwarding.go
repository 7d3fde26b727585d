package peer

import (
	"net/netip"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// forwarding returns the forwarding configuration for the transaction machine. Tickets are random,
// because several processes may use the same credential.
func (p *Peer) forwarding() txn.ForwardConfig {
	return txn.ForwardConfig{Mode: p.cfg.Forward, Peer: p.forwarderKind, Ticket: nonce}
}

// forwarderKind describes a node as a candidate for forwarding. It is called under the lock of any lane of the runner.
func (p *Peer) forwarderKind(node foci.NodeID) txn.PeerKind {
	if node == p.cfg.Mesh.Node {
		return txn.SelfPeer
	}
	if l := p.paths.Link(node); l != nil && l.Up() {
		return kindOf(l.Peer())
	}
	return txn.PlainPeer
}

// kindOf classifies a node by the latest handshake with it.
func kindOf(node mesh.Identity) txn.PeerKind {
	if addr, err := netip.ParseAddrPort(node.Addr); err == nil && addr.Addr().Unmap().IsLoopback() {
		return txn.LoopbackPeer
	}
	return txn.ForwardingPeer
}
