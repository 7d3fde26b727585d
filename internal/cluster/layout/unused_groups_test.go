package layout

import (
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

// removals holds the ways to remove a backend.
var removals = map[string]func(l *Layout, b Backend) (*Layout, error){
	"backend": func(l *Layout, b Backend) (*Layout, error) {
		return l.EditMembers().Change(&Change{Remove: []foci.BackendID{b.ID}}, nil)
	},
	"node": func(l *Layout, b Backend) (*Layout, error) {
		return l.EditMembers().Change(&Change{RemoveNodes: []foci.NodeID{b.Node}}, nil)
	},
	"lost node": func(l *Layout, b Backend) (*Layout, error) {
		return l.EditMembers().RemoveLostNodes([]foci.NodeID{b.Node})
	},
}

func TestUnusedGroupLosesBackendsAtOnce(t *testing.T) {
	idle := made(t, plan(8, 4))
	idle.DefaultGroups = []foci.Group{2, 3, 4}
	members := []Backend{idle.Backends[0], idle.Backends[4]}
	copying := must(t)(idle.EditMembers().Change(&Change{Weights: map[foci.BackendID]uint32{members[0].ID: 10}}, nil))
	for name, remove := range removals {
		for _, l := range []*Layout{idle, copying, must(t)(copying.EditMoves().SwitchMove(members[1].ID))} {
			for _, b := range members {
				l = must(t)(remove(l, b))
				if s := snapshot(t, l); s.Backend(b.ID) != nil || len(l.Moves) > 0 || s.OwnedSince(0) != l.Epoch {
					t.Fatalf("%s: the backend did not leave in one sealed step; the moves are %v", name, l.Moves)
				}
			}
			if len(l.Backends) != 6 || len(l.UnusedGroups()) > 0 {
				t.Errorf("%s: %d backends and the unused groups %v remain", name, len(l.Backends), l.UnusedGroups())
			}
		}
	}
}

func TestUsedGroupKeepsLastBackend(t *testing.T) {
	l := onThreeOfSix(t)
	for _, test := range []struct {
		layout        *Layout
		group         int
		user, command string
	}{
		{l, 2, "the default groups, bucket own", "foci layout groups GROUPS --wait, then foci bucket set own --groups GROUPS"},
		{must(t)(l.EditBuckets().RemoveBucket("own")), 4, "the removed bucket own", "foci bucket set own --groups 1,2,3"},
		{must(t)(l.EditBuckets().CreateBucket("new", []foci.Group{5}, nil)), 5, "creation of bucket new", "foci bucket rm new"},
		{must(t)(l.EditGroups().ChangeGroups("own", []foci.Group{2, 3, 6}, nil)), 6, "change of bucket own", "foci layout groups --wait"},
	} {
		for name, remove := range removals {
			_, err := remove(test.layout, l.Backends[test.group-1])
			if err == nil || !strings.Contains(err.Error(), test.user) || !strings.Contains(err.Error(), test.command) {
				t.Errorf("removing the %s of group %d: %v, want %q and %q", name, test.group, err, test.user, test.command)
			}
		}
	}
}

func TestAvoidDeadKeepers(t *testing.T) {
	for _, test := range []struct {
		nodes, dead int
		want        []int
	}{{5, 3, []int{0, 1, 4}}, {4, 3, []int{0}}, {3, 0, []int{1}}, {5, 1, []int{0, 1, 3}}} {
		l := made(t, plan(test.nodes, 1))
		next := must(t)(removals["node"](l, l.Backends[2]))
		next.AvoidDeadKeepers(l.KeeperIDs(), func(id foci.NodeID) bool { return id != l.Nodes[test.dead].ID })
		if !slices.EqualFunc(next.KeeperIDs(), test.want, func(id foci.NodeID, i int) bool { return id == l.Nodes[i].ID }) {
			t.Errorf("%+v: the keepers are %v", test, next.KeeperIDs())
		}
	}
}
