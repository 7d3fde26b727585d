package route

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

func locationOf(inc foci.Incarnation, table foci.Table, ip string) wire.Location {
	return wire.Location{Node: foci.NodeID{2}, Incarnation: inc, Table: table, IP: netip.MustParseAddr(ip)}
}

func TestLocationsKeepTheStrongestEvidenceFirst(t *testing.T) {
	t.Parallel()
	a, b, c := locationOf(5, 0, "10.0.0.1"), locationOf(5, 0, "10.0.0.2"), locationOf(5, 0, "10.0.0.3")
	restarted := locationOf(6, 0, "10.0.0.4")
	var s Locations
	for _, step := range []struct {
		what     string
		add      wire.Location
		evidence Evidence
		added    bool
		want     []wire.Location
	}{
		{"the first report", a, Reported, true, []wire.Location{a}},
		{"a handshake outranks a report", b, Answered, true, []wire.Location{b, a}},
		{"a report replaces only a report", c, Reported, true, []wire.Location{b, c}},
		{"a known address is listed once", b, Source, false, []wire.Location{b, c}},
		{"a restart drops all locations", restarted, Reported, true, []wire.Location{restarted}},
		{"an old incarnation is ignored", a, Answered, false, []wire.Location{restarted}},
	} {
		added := s.Add(step.add, step.evidence, a.IP)
		if got := s.Of(a.Node); added != step.added || !slices.Equal(got, step.want) {
			t.Errorf("%s: added %v, locations %v", step.what, added, got)
		}
	}
}

func TestLocationsIgnoreSpecialAddresses(t *testing.T) {
	t.Parallel()
	var s Locations
	for _, ip := range []string{"0.0.0.0", "::", "127.0.0.1", "::1", "169.254.1.1", "fe80::1", "224.0.0.1", "255.255.255.255"} {
		if s.Add(locationOf(1, 0, ip), Reported, netip.MustParseAddr("10.0.0.1")) {
			t.Errorf("%s was accepted from another machine", ip)
		}
	}
	if !s.Add(locationOf(1, 0, "127.0.0.2"), Stated, netip.MustParseAddr("127.0.0.1")) {
		t.Error("a loopback address was refused from this machine")
	}
}

func TestOnlyLocationsForNamesAreShared(t *testing.T) {
	t.Parallel()
	r, err := New(foci.NodeID{}, 0, foci.RoleTransport, nil)
	if err != nil {
		t.Fatal(err)
	}
	entry := wire.Route{Node: foci.NodeID{2}, Incarnation: 5, Role: foci.RoleData, Addrs: []string{"n2.test:1025:2-0", "10.1.0.2:1025:2-1"}}
	r.Merge(entry.Node, []wire.Route{entry}, 0)
	want := locationOf(5, 0, "10.0.0.1")
	got := r.Shareable([]wire.Location{
		locationOf(6, 0, "10.0.0.9"), // another incarnation
		locationOf(5, 1, "10.1.0.9"), // a route table without a name
		locationOf(5, 2, "10.2.0.9"), // a route table without an address
		locationOf(5, 0, "fd00::9"),  // another address family
		want,
		locationOf(5, 0, "10.0.0.2"), // weaker evidence
	})
	if !slices.Equal(got, []wire.Location{want}) {
		t.Errorf("shared %v", got)
	}
}

// TestLocationsOfOneNodeAreBounded covers a member that keeps moving its name to new route tables.
func TestLocationsOfOneNodeAreBounded(t *testing.T) {
	t.Parallel()
	var s Locations
	for table := range foci.Table(300) {
		l := locationOf(5, table, "10.0.0.1")
		s.Add(l, Stated, l.IP)
		if got := s.Of(l.Node); len(got) > maxNodeLocations || !slices.Contains(got, l) {
			t.Fatalf("route table %d: %d locations, the newest is kept: %v", table, len(got), slices.Contains(got, l))
		}
	}
}
