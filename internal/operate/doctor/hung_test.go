package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestHungDisks(t *testing.T) {
	for want, report := range map[string]report.NodeReport{
		"out of service: no response":             {Backends: []report.BackendReport{{Dir: "/data", Hung: true, NotReady: "no response"}}},
		"cannot save layout changes: no response": {DirHung: "no response"},
	} {
		found := Reported([]peer.NodeStatus{{Name: "n2", Node: &report}}, new(topology.LayoutStatus), time.Now())
		if len(found) != 1 || found[0].Kind != FailedDisk || !strings.Contains(found[0].Why, want) || !strings.Contains(found[0].Remedy, "dmesg") {
			t.Errorf("found %+v, want one finding that says %q", found, want)
		}
	}
}
