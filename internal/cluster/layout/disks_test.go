package layout

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/feature"
)

// automaticLayout returns the first layout of an automatic cluster. Each argument is the number of disks of one node.
func automaticLayout(t *testing.T, disks ...int) *Layout {
	t.Helper()
	p := &Plan{Cluster: "home"}
	for i, n := range disks {
		addr, err := route.ParseAddress(fmt.Sprintf("127.0.0.1:%d", 2000+i))
		if err != nil {
			t.Fatal(err)
		}
		p.Nodes = append(p.Nodes, PlanNode{Name: fmt.Sprint("n", i+1), Addrs: []route.Address{addr}, Backends: make([]PlanBackend, n)})
	}
	l, err := Init(p, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestOlderClientsSeeNoDisks(t *testing.T) {
	l := automaticLayout(t, 1, 1, 1, 1)
	spare := Backend{Node: l.Nodes[0].ID, Group: SpareGroup, Weight: DefaultWeight}
	spare.ID[0], spare.Disk[0], spare.Limit = 1, 1, 1<<30
	l.Backends, l.Nodes[0].Place.Machine = append(l.Backends, spare), "m1"
	for level, isAutomatic := range map[feature.Level]bool{feature.Base: false, feature.Autonomy: false, feature.Assurance: true} {
		text, err := l.reducedTo(level).Marshal()
		if err != nil {
			t.Fatal(err)
		}
		parsed, err := Parse(text)
		if err != nil {
			t.Fatalf("level %d: %v", level, err)
		}
		if _, err := parsed.backend(spare.ID); parsed.IsAutomatic() != isAutomatic || (err == nil) != isAutomatic {
			t.Errorf("level %d: the layout is %s", level, text)
		}
	}
}
