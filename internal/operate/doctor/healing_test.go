package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestHealingReportsWaitsThatNeedAnOperator(t *testing.T) {
	backend := foci.BackendID{1}
	for reason, want := range map[string][]string{
		"delay": nil, "settling": nil, "busy": nil, "no-disk": nil,
		"disabled": {"cluster"}, "outage": {"cluster"},
		"maintenance": {"a", "b " + backend.Short()}, "no-room": {"a", "b " + backend.Short()},
	} {
		s := &topology.HealingStatus{Decider: "c", Waits: []topology.HealingWait{{Reason: reason, Node: "a"}, {Reason: reason, Node: "b", Backend: backend}}}
		var things []string
		for _, f := range Healing(s, nil) {
			things = append(things, f.Thing)
		}
		if !slices.Equal(things, want) {
			t.Errorf("two waits with the reason %s give findings about %q, want %q", reason, things, want)
		}
	}
}

// A node that has started without a disk, and without a record of its path, does not notice a disk that is mounted later.
func TestVacantBackendWithoutPathNeedsARestart(t *testing.T) {
	backend := foci.BackendID{1}
	s := &topology.HealingStatus{Waits: []topology.HealingWait{{Reason: "no-disk", Node: "a", Backend: backend}}}
	for dir, wantsRestart := range map[string]bool{"": true, "/mnt/disk1": false} {
		n := peer.NodeStatus{Name: "a", Node: &report.NodeReport{}, Vacant: []report.BackendReport{{ID: backend, Dir: dir}}}
		found := vacantBackends(s, &n)
		if len(found) != 1 || strings.Contains(found[0].Remedy, "restart the node") != wantsRestart {
			t.Errorf("the directory %q: %+v", dir, found)
		}
	}
}
