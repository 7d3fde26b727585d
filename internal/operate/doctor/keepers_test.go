package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestRemedyForAKeeperThatDoesNotVote(t *testing.T) {
	voter, silent := topology.KeeperStatus{Up: true, Joined: true}, topology.KeeperStatus{Up: true}
	for want, keepers := range map[string][]topology.KeeperStatus{
		"start any node that is down": {silent, voter, {}},
		"run foci layout recover":     {silent, voter, silent},
		"on n1, remove the directory": {{Up: true, Trouble: "remove the directory"}, voter, voter},
	} {
		n := &peer.NodeStatus{ID: foci.NodeID{1}, Name: "n1", Node: &report.NodeReport{Uptime: time.Hour}}
		keepers[0].ID = n.ID
		var e examination
		e.keeperVote(n, &topology.LayoutStatus{Keepers: keepers}, time.Now())
		if len(e.found) != 1 || !strings.Contains(e.found[0].Remedy, want) {
			t.Errorf("the findings are %+v, want the remedy %q", e.found, want)
		}
	}
}
