package route

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Evidence says how a process learned a location.
type Evidence uint8

// The kinds of evidence, strongest first.
const (
	Answered Evidence = iota // the node accepted a dial to the IP address
	Stated                   // the node said that it listens on the IP address
	Source                   // the node connected from the IP address
	Reported                 // another member sent the location
)

// maxNodeLocations limits the locations of one node: four kinds of evidence in two address families for
// each route table. A node exceeds the limit only if it keeps claiming new route tables.
const maxNodeLocations = 4 * 2 * foci.MaxAddrs

// Locations holds the IP addresses at which nodes may be reachable while their DNS names are out of
// date. For the newest incarnation of each node, Locations keeps one IP address per route table,
// address family and kind of evidence, so weak evidence never replaces strong evidence. The zero value is
// empty. Locations is not safe for concurrent use.
type Locations struct {
	nodes map[foci.NodeID][]located // strongest evidence first
}

type located struct {
	wire.Location
	evidence Evidence
}

// sameNetwork reports whether two locations have the same route table and address family.
func sameNetwork(a, b wire.Location) bool { return a.Table == b.Table && a.IP.Is4() == b.IP.Is4() }

// Add records a location. The via argument is the IP address of the connection on which the location was learned. It
// reports whether the location is new. Add ignores link-local, multicast and unspecified addresses. It accepts a
// loopback address only from a loopback connection, because the address would otherwise mean another machine.
func (s *Locations) Add(l wire.Location, e Evidence, via netip.Addr) (added bool) {
	if !l.IP.IsGlobalUnicast() && (!l.IP.IsLoopback() || !via.IsLoopback()) {
		return false
	}
	list, known := s.nodes[l.Node]
	switch {
	case s.nodes == nil, !known && len(s.nodes) >= foci.MaxNodes:
		s.nodes = map[foci.NodeID][]located{} // later handshakes fill the table again
	case known && l.Incarnation < list[0].Incarnation:
		return false
	case known && l.Incarnation > list[0].Incarnation:
		list = nil
	}
	added = !slices.ContainsFunc(list, func(o located) bool { return o.Location == l })
	list = slices.DeleteFunc(list, func(o located) bool { return o.evidence == e && sameNetwork(o.Location, l) })
	if len(list) >= maxNodeLocations {
		list = nil // later handshakes fill the list again
	}
	list = append(list, located{l, e})
	slices.SortStableFunc(list, func(a, b located) int { return cmp.Compare(a.evidence, b.evidence) })
	s.nodes[l.Node] = list
	return added
}

// Forget drops the locations of a node.
func (s *Locations) Forget(node foci.NodeID) { delete(s.nodes, node) }

// Of returns the distinct locations of a node, strongest evidence first.
func (s *Locations) Of(node foci.NodeID) []wire.Location {
	var all []wire.Location
	for _, o := range s.nodes[node] {
		if !slices.Contains(all, o.Location) {
			all = append(all, o.Location)
		}
	}
	return all
}

// IsName reports whether the host is a DNS name and not an IP address.
func (a Address) IsName() bool {
	_, err := netip.ParseAddr(a.Host)
	return err != nil
}

// At returns the address with the location's IP address in place of the DNS name. It returns false if
// the address has no DNS name, or belongs to another route table or address family than the location.
func (a Address) At(l wire.Location) (Address, bool) {
	at := AddressOf(netip.AddrPortFrom(l.IP, a.Port))
	at.Table = l.Table
	return at, at.Table == a.Table && at.Family == a.Family && a.IsName()
}

// Fits reports whether a location has the same incarnation as its node's entry, and can be used in place of one of the
// entry's addresses. Processes send and accept only such locations.
func (r *Routes) Fits(l wire.Location) bool {
	n := r.nodes[l.Node]
	if n == nil || n.entry.Incarnation != l.Incarnation {
		return false
	}
	return slices.ContainsFunc(n.addrs, func(a Address) bool {
		_, ok := a.At(l)
		return ok
	})
}

// Shareable returns the locations of one node to send to other processes. For each route table and
// address family, it picks the first location that fits the node's entry.
func (r *Routes) Shareable(locations []wire.Location) []wire.Location {
	var best []wire.Location
	for _, l := range locations {
		if r.Fits(l) && !slices.ContainsFunc(best, func(o wire.Location) bool { return sameNetwork(o, l) }) {
			best = append(best, l)
		}
	}
	return best
}
