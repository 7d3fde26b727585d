package topology

import (
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/protocol/report"
)

func TestPreviewWarnsOfEvenReplicasOnTheWay(t *testing.T) {
	for replicas, want := range map[[2]int]string{
		{1, 3}: "", {3, 3}: "", {3, 4}: "", {4, 5}: "", {3, 5}: "4 replicas, of which 3", {4, 7}: "6 replicas, of which 4",
	} {
		impact := &report.LayoutImpact{Planned: &report.PlannedImpact{ReplicasBefore: replicas[0], ReplicasAfter: replicas[1]}}
		got := strings.Join(ImpactWarnings(impact), "\n")
		if strings.Contains(got, "temporarily has "+want) != (want != "") {
			t.Errorf("the change %v has the warnings %q", replicas, got)
		}
	}
}
