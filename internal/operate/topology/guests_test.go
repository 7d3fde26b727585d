package topology

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
)

func TestPresentGuests(t *testing.T) {
	t.Parallel()
	var names []string
	for _, n := range PresentGuests([]peer.NodeStatus{
		{Name: "removed", Role: foci.RoleData},
		{Name: "joining", Role: foci.RoleData, Up: true},
		{Name: "wrong clock", Role: foci.RoleData, ClockRefused: true},
		{Name: "stopped gateway", Role: foci.RoleClient},
		{ID: foci.NodeID{1}, Name: foci.NodeID{1}.Short(), Role: foci.RoleData, Up: true, Addrs: []string{"10.0.0.5:1025:2-0"}},
	}) {
		names = append(names, n.Name)
	}
	if want := []string{"joining", "wrong clock", "stopped gateway", "10.0.0.5"}; !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
}
