package peer

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/route"
)

// TestOwnersThatMergeAreAskedLast: the nearest owner still takes over what it owns.
func TestOwnersThatMergeAreAskedLast(t *testing.T) {
	added := foci.BackendID{7}
	plan := &layout.Plan{Cluster: "test"}
	for i := range 3 {
		a, err := route.ParseAddress(fmt.Sprintf("10.0.0.%d:1025:2-0", i+1))
		if err != nil {
			t.Fatal(err)
		}
		plan.Nodes = append(plan.Nodes, layout.PlanNode{Name: fmt.Sprint("n", i), Addrs: []route.Address{a}, Backends: []layout.PlanBackend{{Group: foci.Group(i + 1)}}})
	}
	l, err := layout.Init(plan, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	l, err = l.EditMembers().Change(&layout.Change{AddBackends: []layout.Backend{{ID: added, Node: l.Nodes[1].ID, Group: 1}}}, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if l, err = l.EditMoves().SwitchMove(added); err != nil {
		t.Fatal(err)
	}
	s, err := layout.NewSnapshot(l)
	if err != nil {
		t.Fatal(err)
	}
	near := []path.Replica{{Group: 1}, {Group: 2}, {Group: 3}}
	seen := map[bool]int{}
	for i := range 256 {
		id := foci.ID{byte(i)}
		owner, _, _ := s.Owner(1, id)
		want := []foci.Group{1, 2, 3}
		if owner == added {
			want = []foci.Group{2, 3, 1}
		}
		if got := inQuorumFirst(s, id, near, nil); !slices.Equal(got, want) {
			t.Fatalf("%s is asked of groups %v, want %v", id.Short(), got, want)
		}
		seen[owner == added]++
	}
	if len(seen) != 2 {
		t.Errorf("%v", seen)
	}
}
