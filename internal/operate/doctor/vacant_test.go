package doctor

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Healing never fills an empty directory that the node cannot recognize as a new disk, so the remedy must name the command.
func TestRemedyForAVacantBackend(t *testing.T) {
	id := foci.BackendID{1}
	s := &topology.HealingStatus{Waits: []topology.HealingWait{{Backend: id, Reason: string(healing.NoDisk)}}}
	for state, needsRefill := range map[string]bool{report.DiskEmpty: true, report.DiskMissing: false} {
		n := &peer.NodeStatus{Node: &report.NodeReport{}, Vacant: []report.BackendReport{{ID: id, Dir: "/mnt/a", Disk: state}}}
		found := vacantBackends(s, n)
		if len(found) != 1 || strings.Contains(found[0].Remedy, "foci disk refill "+id.Short()) != needsRefill {
			t.Errorf("a disk in the state %s has the findings %+v", state, found)
		}
	}
}
