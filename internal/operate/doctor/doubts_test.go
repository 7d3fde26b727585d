package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestObjectsInDoubt(t *testing.T) {
	report := report.NodeReport{Backends: []report.BackendReport{{Dir: "/sure"}, {Dir: "/refilled", Unconfirmed: 3}}}
	found := Reported([]peer.NodeStatus{{Name: "n2", Node: &report}}, new(topology.LayoutStatus), time.Now())
	if len(found) != 1 || found[0].Kind != InDoubt || found[0].Thing != "n2 /refilled" || !strings.Contains(found[0].Why, "3 objects") {
		t.Errorf("found %+v, want one finding for the 3 objects of /refilled", found)
	}
}
