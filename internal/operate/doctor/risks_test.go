package doctor

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
)

func TestWorseRiskWarnsAgain(t *testing.T) {
	ofNode := func(n client.NodeReport) Finding {
		return Health([]client.NodeStatus{{Name: "n1", Node: &n}}, &client.LayoutStatus{}, time.Now())[0]
	}
	percentFree := func(free uint64) Finding {
		return ofNode(client.NodeReport{Backends: []client.BackendReport{{Free: free, LogBytes: 100 - free}}})
	}
	openFiles := func(n uint64) Finding { return ofNode(client.NodeReport{OpenFiles: n, MaxFiles: 1000}) }
	groups := func(nodes, defaults string) Finding { return Groups(clusterOf(t, nodes, defaults))[0] }
	// The finding about the users replaces the finding about the default groups while a node is down or data is moving.
	users := func(defaults string) Finding {
		l, _ := clusterOf(t, "123", defaults)
		l.DefaultErasure = &layout.Placement{Groups: []foci.Group{1, 2, 3}}
		found := Groups(l, nil)
		return found[len(found)-1]
	}
	for _, test := range []struct{ accepted, noWorse, worse Finding }{
		{percentFree(4), percentFree(9), percentFree(2)},
		{openFiles(100), openFiles(200), openFiles(900)},
		{groups("1 2 2", "1,2"), groups("1 1 2", "1,2"), groups("1 1 1", "1")},
		{groups("123 123 123", "1,2,3"), groups("123 1 1", "1,2,3"), groups("1 1 1", "1")},
		{groups("1 2 2", "1,2"), users("1,2"), users("1")},
	} {
		base, _ := clusterOf(t, "1", "1")
		l, err := (&layout.RiskChange{Accept: test.accepted.RiskIDs()}).Apply(base.Layout)
		if err != nil {
			t.Fatal(err)
		}
		test.noWorse.ApplyAcceptance(l)
		test.worse.ApplyAcceptance(l)
		if !test.noWorse.Note || test.worse.Note {
			t.Errorf("want a note and a warning, got %+v and %+v", test.noWorse, test.worse)
		}
	}
}
