package topology

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
)

// planOf returns a plan with a node for each word, such as "a1" for machine a and group 1. Each node has two disks.
func planOf(t *testing.T, nodes string) (*layout.Plan, []layout.Place) {
	plan := &layout.Plan{Cluster: "test", DefaultGroups: []foci.Group{1, 2, 3}}
	var places []layout.Place
	for i, word := range strings.Fields(nodes) {
		addr, err := route.ParseAddress(fmt.Sprintf("127.0.0.1:%d:2-0", 1025+i))
		if err != nil {
			t.Fatal(err)
		}
		g := foci.Group(word[1] - '0')
		disks := []layout.PlanBackend{{Group: g}, {Group: g, Dir: "disk2/backend-x", Weight: 50}}
		plan.Nodes = append(plan.Nodes, layout.PlanNode{Name: fmt.Sprint("n", i), Addrs: []route.Address{addr}, Backends: disks})
		places = append(places, layout.Place{Machine: word[:1]})
	}
	return plan, places
}

func snapshotOf(t *testing.T, plan *layout.Plan, places []layout.Place) (*layout.Snapshot, layout.Places) {
	l, err := layout.Init(plan, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	s, err := layout.NewSnapshot(l)
	if err != nil {
		t.Fatal(err)
	}
	byID := layout.Places{}
	for i, n := range l.Nodes {
		byID[n.ID] = places[i]
	}
	return s, byID
}

func TestFoundersSurviveAMachine(t *testing.T) {
	plan, places := planOf(t, "a1 a2 b3 b1 c2 c3")
	PlaceFounders(plan, places)
	l, byID := snapshotOf(t, plan, places)
	if got := l.Tolerance(l.DefaultGroups, layout.Health{Places: byID}); got.Machines != 1 {
		t.Errorf("the tolerance is %+v", got)
	}
}

func TestSpreadKeepsDisksAndWaitsForReplacements(t *testing.T) {
	plan, places := planOf(t, "a1 a2 b3 c3")
	l, byID := snapshotOf(t, plan, places)
	moves := PlanSpread(l, byID)
	if len(moves) != 2 || !moves[0].Later || moves[1].Later || CheckOrder(moves) != nil {
		t.Fatalf("the moves are %+v", moves)
	}
	q, err := SpreadRequest(l, nil, moves)
	if err != nil || len(q.Remove) != 2 || len(q.AddBackends) != 2 {
		t.Fatalf("the request is %+v: %v", q, err)
	}
	second := layout.Backend{Group: q.AddBackends[1].Group, Dir: q.AddBackends[1].Dir, Weight: q.AddBackends[1].Weight}
	if r, _ := second.Reservation(); r.DataDir != "disk2/backend-x" || r.Weight != 50 || r.Target != moves[0].From {
		t.Errorf("the second disk has the reservation %+v", r)
	}
	swap := []NodeMove{{Node: foci.NodeID{1}, From: 1, To: 2, Later: true}, {Node: foci.NodeID{2}, From: 2, To: 1, Later: true}}
	if CheckOrder(swap) == nil {
		t.Error("two groups with one node each can swap their nodes")
	}
}
