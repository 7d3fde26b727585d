package handshake

import (
	"net"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Identity describes a peer: its claimed identity, its authenticated principal
// and rights, and its connection.
type Identity struct {
	Node        foci.NodeID
	Incarnation foci.Incarnation
	Role        foci.Role
	Table       foci.Table // the route table of the listener that was dialled
	Addr        string     // remote host:port

	Principal rights.Principal // empty without authentication
	Rights    rights.Rights    // full rights without authentication
	// Relay is the member that vouches for Principal in a relayed request, and is otherwise empty.
	Relay rights.Principal
}

// Report returns the part of the identity that status reports show.
func (id Identity) Report() report.Peer {
	return report.Peer{
		Node: id.Node, Incarnation: id.Incarnation, Role: id.Role, Table: id.Table,
		Addr: id.Addr, Principal: string(id.Principal),
	}
}

// RelaySuffix follows the relay's address in the [Identity.Addr] of a relayed request.
const RelaySuffix = " (relay)"

// Who returns the key under which the peer's use of connections, requests and memory is
// counted. Without authentication, the role that the peer claims decides whether it counts as
// a member.
func (id Identity) Who() share.Who {
	member := id.Principal.IsNode() || id.Principal == "" && id.Role != foci.RoleTransport
	return share.Who{Principal: id.Principal, Member: member}
}

// identity builds a peer's Identity from the peer's own claims, its address and, with TLS, the name in
// its certificate. Without authentication, every peer has full rights.
func identity(certName auth.Name, conn net.Conn, claimed Identity) Identity {
	claimed.Addr, claimed.Rights = conn.RemoteAddr().String(), rights.Full()
	if !certName.IsZero() {
		claimed.Principal, claimed.Rights = certName.Principal(), certName.Rights
	}
	return claimed
}
