package layout

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/foci-store/foci/internal/core/route"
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
