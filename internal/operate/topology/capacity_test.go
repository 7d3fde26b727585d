package topology

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Balancing can add an extra backend to the layout after the nodes have sent their reports.
func TestOutageOfABackendThatIsNewerThanTheReports(t *testing.T) {
	disk, extra := foci.BackendID{1}, foci.BackendID{2}
	l := &layout.Snapshot{Layout: new(layout.Layout)}
	l.Backends = []layout.Backend{
		{ID: disk, DiskFields: layout.DiskFields{Disk: disk}},
		{ID: extra, DiskFields: layout.DiskFields{Disk: disk}, Points: []layout.Point{1}},
	}
	for name, c := range map[string]struct {
		reports  []report.BackendReport
		isOutage bool
	}{
		"working disk":   {[]report.BackendReport{{ID: disk}}, false},
		"failed disk":    {[]report.BackendReport{{ID: disk, NotReady: "failed"}}, true},
		"failed backend": {[]report.BackendReport{{ID: disk}, {ID: extra, NotReady: "failed"}}, true},
		"no report":      {nil, true},
	} {
		nodes := []peer.NodeStatus{{Node: &report.NodeReport{Backends: c.reports}}}
		if got := Capacity(l, nodes, nil).Outage; (got != "") != c.isOutage {
			t.Errorf("%s: the outage is %q", name, got)
		}
	}
}
