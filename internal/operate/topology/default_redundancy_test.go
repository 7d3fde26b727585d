package topology

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
)

func TestRedundancyAdvice(t *testing.T) {
	for _, test := range []struct {
		disks        []int
		now          string
		suited, gain string
	}{
		{[]int{1}, "3", "3", ""},
		{[]int{3}, "3", "3", ""},
		{[]int{4}, "3", "2+2", "get 50% more space"},
		{[]int{4}, "2", "2+2", ""},
		{[]int{5}, "2+2", "3+2", "get 20% more space"},
		{[]int{6}, "4+2", "4+2", ""},
		{[]int{12}, "4+3", "4+2", ""},
		{[]int{12}, "3+3", "4+2", ""},
		{[]int{6, 1}, "4+2", "3", ""},
		{[]int{6, 2}, "4+2", "2+2", "keep the data if a machine is lost"},
		{[]int{4, 1, 1}, "2+2", "3", "keep serving while a machine is down"},
		{[]int{4, 2, 1}, "2+2", "3+2", "keep serving while a machine is down"},
		{[]int{4, 4, 4}, "2+2", "4+2", "keep serving while a machine is down"},
		{[]int{2, 2, 2}, "3", "4+2", ""},
		{[]int{1, 1, 1, 1}, "2+2", "2+2", ""},
	} {
		now, err := ParseRedundancy(test.now)
		if err != nil {
			t.Fatal(err)
		}
		plan := &layout.Plan{Cluster: "home", Replicas: now.Replicas}
		if now.IsCoded() {
			plan.Erasure = now.String()
		}
		for i, disks := range test.disks {
			addr, _ := route.ParseAddress(fmt.Sprintf("10.0.0.%d:1025", i+1))
			plan.Nodes = append(plan.Nodes, layout.PlanNode{Name: fmt.Sprint("n", i), Addrs: []route.Address{addr}, Backends: make([]layout.PlanBackend, disks)})
		}
		l, err := layout.Init(plan, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		if suited, gain := RedundancyAdvice(l); suited.String() != test.suited || gain != test.gain {
			t.Errorf("%s on %v disks: got %v to %q, want %s to %q", test.now, test.disks, suited, gain, test.suited, test.gain)
		}
	}
}

func FuzzParseRedundancy(f *testing.F) {
	for _, text := range []string{"3", "4+2", "0", "+2", "-1", "4+0", "999"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r, err := ParseRedundancy(text)
		if err != nil {
			return
		}
		if again, err := ParseRedundancy(r.String()); err != nil || again != r || r.Replicas < 1 {
			t.Errorf("%q gives %+v, and then %+v: %v", text, r, again, err)
		}
	})
}
