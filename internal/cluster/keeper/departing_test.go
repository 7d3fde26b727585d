package keeper

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
)

// TestFailedServerLeavesFirst shrinks three keepers to one. A leader that is left with a failed server has no majority.
func TestFailedServerLeavesFirst(t *testing.T) {
	for _, failed := range []int{1, 2} {
		var members raft.Configuration
		var views []view
		for i := range byte(3) {
			id := serverID{foci.NodeID{i + 1}, foci.Birth{1}}
			members.Servers, views = append(members.Servers, id.voter()), append(views, view{node: id.node, generation: id.generation})
		}
		views[failed].err = foci.Unreachable
		if step, who := nextMemberChange(members, []foci.NodeID{{1}}, views, 0, foci.NodeID{1}); step != stepRemove || who.node != views[failed].node {
			t.Errorf("with server %d down, the step is %s %v", failed, step, who)
		}
	}
}
