package doctor

import (
	"crypto/rand"
	"regexp"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestUnfitWeights(t *testing.T) {
	type disk struct{ group, weight, device, size int }
	for name, c := range map[string]struct {
		disks []disk
		want  string // want lists the advised weights.
	}{
		"unequal sizes":          {[]disk{{1, 100, 1, 1}, {1, 100, 2, 2}, {1, 100, 3, 6}}, " 600 200"},
		"fitting weights":        {[]disk{{1, 100, 1, 1}, {1, 500, 2, 6}}, ""},
		"one file system":        {[]disk{{1, 100, 1, 6}, {1, 900, 1, 6}}, ""},
		"two backends on a disk": {[]disk{{1, 100, 1, 6}, {1, 100, 1, 6}, {1, 100, 2, 6}}, " 200"},
		"disk of two groups":     {[]disk{{1, 100, 1, 1}, {1, 100, 2, 6}, {2, 100, 2, 6}}, ""},
		"unknown size":           {[]disk{{1, 100, 1, 0}, {1, 100, 2, 6}}, ""},
		"highest weight":         {[]disk{{1, 1 << 20, 1, 1}, {1, 1 << 20, 2, 4}}, " 262144"},
	} {
		addr, _ := route.ParseAddress("127.0.0.1:2000")
		n, reported := layout.PlanNode{Name: "n1", Addrs: []route.Address{addr}}, new(report.NodeReport)
		for _, d := range c.disks {
			n.Backends = append(n.Backends, layout.PlanBackend{Group: foci.Group(d.group), Weight: uint32(d.weight)})
		}
		plan := &layout.Plan{Cluster: "test", Nodes: []layout.PlanNode{n}}
		plan.DefaultGroups = plan.Groups()
		l, err := layout.Init(plan, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		s, _ := layout.NewSnapshot(l)
		for i, d := range c.disks {
			reported.Backends = append(reported.Backends, report.BackendReport{ID: l.Backends[i].ID, Growth: report.GrowthReport{Device: uint64(d.device), Total: uint64(d.size) << 40}})
		}
		found, got := Groups(s, []peer.NodeStatus{{ID: l.Nodes[0].ID, Node: reported}}), ""
		for _, f := range found {
			for _, match := range regexp.MustCompile(`disk weight \w+( \d+)`).FindAllStringSubmatch(f.Remedy, -1) {
				got += match[1]
			}
		}
		if got != c.want {
			t.Errorf("%s: got %+v, want the weights%s", name, found, c.want)
		}
	}
}
