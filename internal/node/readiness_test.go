package node

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestOwnTrouble(t *testing.T) {
	t.Parallel()
	must := func(l *layout.Layout, err error) *layout.Snapshot {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		s, err := layout.NewSnapshot(l)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	plan := &layout.Plan{Cluster: "test", DefaultGroups: []foci.Group{1, 2, 3}}
	for i, g := range []foci.Group{1, 2, 3, 1, 4} {
		addr, err := route.ParseAddress(fmt.Sprintf("127.0.0.1:%d:2-0", 2000+i))
		if err != nil {
			t.Fatal(err)
		}
		plan.Nodes = append(plan.Nodes, layout.PlanNode{Name: fmt.Sprint("n", i), Addrs: []route.Address{addr}, Backends: []layout.PlanBackend{{Group: g}}})
	}
	first := must(layout.Init(plan, rand.Reader))
	old, heir, unused := first.Backends[0].ID, first.Backends[3].ID, first.Backends[4].ID
	copying := must(first.EditMembers().Change(&layout.Change{Remove: []foci.BackendID{old}}, rand.Reader))
	merging := must(copying.EditMoves().SwitchMove(heir))
	type backend = report.BackendReport
	for name, c := range map[string]struct {
		l    *layout.Snapshot
		b    backend
		want string
	}{
		"healthy":              {first, backend{ID: old}, ""},
		"damaged":              {first, backend{ID: old, NotReady: "damaged"}, "a backend is not ready"},
		"hung":                 {first, backend{ID: old, Hung: true, NotReady: "hung"}, "a disk is hung"},
		"failed fsync":         {first, backend{ID: old, ReadOnly: "broken"}, "a backend takes no writes"},
		"full":                 {first, backend{ID: old, ReadOnly: "full"}, ""},
		"failed, unused group": {first, backend{ID: unused, NotReady: "damaged"}, ""},
		"draining":             {copying, backend{ID: old}, ""},
		"copying":              {copying, backend{ID: heir}, ""},
		"merging":              {merging, backend{ID: heir}, ""},
		"failed, moved away":   {merging, backend{ID: old, Hung: true, NotReady: "hung"}, ""},
		"refill":               {must(first.EditMoves().Claim(old, foci.Birth{1}, false)), backend{ID: old}, "a backend is being refilled"},
		"heir of a lost disk":  {must(copying.EditMoves().GiveUp(old)), backend{ID: heir}, "a backend is being refilled"},
		"change of groups":     {must(first.EditGroups().ChangeGroups("", []foci.Group{1, 2, 4}, nil)), backend{ID: unused}, ""},
	} {
		isBroken := func(foci.BackendID) bool { return c.b.ReadOnly == "broken" }
		if got := ownTrouble(c.l, &report.NodeReport{Backends: []backend{c.b}}, isBroken); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
	if got := ownTrouble(first, &report.NodeReport{ID: first.Backend(old).Node}, nil); got != "a backend is not ready" {
		t.Errorf("with a backend that is not open: got %q", got)
	}
	if got := ownTrouble(first, &report.NodeReport{NotVoting: "the clock is wrong"}, nil); got != "not voting" {
		t.Errorf("with a wrong clock: got %q", got)
	}
}

func TestReadinessCountsByRange(t *testing.T) {
	t.Parallel()
	plan := &layout.Plan{Cluster: "test"}
	for i := range 4 {
		addr, err := route.ParseAddress(fmt.Sprintf("127.0.0.1:%d:2-0", 2000+i))
		if err != nil {
			t.Fatal(err)
		}
		plan.Nodes = append(plan.Nodes, layout.PlanNode{Name: fmt.Sprint("n", i), Addrs: []route.Address{addr}, Backends: make([]layout.PlanBackend, 1)})
	}
	must := func(l *layout.Layout, err error) (s *layout.Snapshot) {
		if err == nil {
			s, err = layout.NewSnapshot(l)
		}
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	l := must(layout.Init(plan, rand.Reader))
	for _, n := range l.Nodes {
		alone, others := hasQuorum(l, func(id foci.NodeID) bool { return id == n.ID }), hasQuorum(l, func(id foci.NodeID) bool { return id != n.ID })
		if alone || !others {
			t.Errorf("node %s alone has a quorum: %t; the other nodes have a quorum: %t", n.Name, alone, others)
		}
	}
	rebuilding := must(l.EditMembers().RemoveLostNodes([]foci.NodeID{l.Nodes[3].ID}))
	if len(rebuilding.Moves) == 0 {
		t.Fatal("nothing is rebuilt")
	}
	for _, m := range rebuilding.Moves {
		if why := ownTrouble(rebuilding, &report.NodeReport{Backends: []report.BackendReport{{ID: m.To}}}, nil); why != "" {
			t.Errorf("a survivor is unready: %s", why)
		}
	}
}
