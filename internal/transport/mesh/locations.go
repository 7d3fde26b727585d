package mesh

import (
	"net/netip"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// locations holds the IP addresses at which peers may be reachable. A dial tries these locations in addition to the
// peer's DNS name.
type locations struct {
	mu    sync.Mutex
	known route.Locations // guarded by mu
}

// ipOf returns the IP address in a host:port, or the zero Addr if the host is not an IP address.
func ipOf(hostPort string) netip.Addr {
	at, _ := netip.ParseAddrPort(hostPort)
	return at.Addr().Unmap().WithZone("")
}

// Locations returns the IP addresses at which a node may be reachable, the most likely first. For this
// node, it returns the IP addresses of the listeners that are not bound to a wildcard.
func (m *Mesh) Locations(node foci.NodeID) []wire.Location {
	if node == m.cfg.Node {
		return m.ownLocations()
	}
	m.locations.mu.Lock()
	defer m.locations.mu.Unlock()
	return m.locations.known.Of(node)
}

func (m *Mesh) ownLocations() []wire.Location {
	m.mu.Lock()
	defer m.mu.Unlock()
	var own []wire.Location
	for i, ln := range m.listeners {
		if ln == nil {
			continue
		}
		if ip := ipOf(ln.Addr().String()); !ip.IsUnspecified() {
			own = append(own, wire.Location{Node: m.cfg.Node, Incarnation: m.cfg.Incarnation, Table: m.cfg.Listen[i].Table, IP: ip})
		}
	}
	return own
}

// AddLocation records a location that a member has sent. If the location is new and the link to its node
// is down, the node is dialled without delay.
func (m *Mesh) AddLocation(from *Identity, at wire.Location) {
	evidence := route.Reported
	if from.Node == at.Node {
		evidence = route.Stated
	}
	if l := m.locate(at, evidence, ipOf(from.Addr)); l != nil && !l.Up() {
		l.Retry()
	}
}

// locatePeer records the remote IP address of a member's channel.
func (m *Mesh) locatePeer(peer *Identity, evidence route.Evidence) {
	ip := ipOf(peer.Addr)
	m.locate(wire.Location{Node: peer.Node, Incarnation: peer.Incarnation, Table: peer.Table, IP: ip}, evidence, ip)
}

// locate records a location. If the location is new, locate passes it to the dials in progress and
// returns the link to the node, if there is one.
func (m *Mesh) locate(at wire.Location, evidence route.Evidence, via netip.Addr) *Link {
	m.locations.mu.Lock()
	added := m.locations.known.Add(at, evidence, via)
	m.locations.mu.Unlock()
	if !added {
		return nil
	}
	l := m.Peer(at.Node)
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.located)
	l.located = make(chan struct{})
	return l
}

// forgetLocations drops the locations of a node.
func (m *Mesh) forgetLocations(node foci.NodeID) {
	m.locations.mu.Lock()
	defer m.locations.mu.Unlock()
	m.locations.known.Forget(node)
}
