package layout

import (
	"testing"

	"github.com/foci-store/foci"
)

func TestManualChangesKeepReplicasOnSeparateDisks(t *testing.T) {
	l := must(t)(rotated(t, 4, 5, 3).EditMembers().MakeManual()) // Groups 1 and 5 have the same disks.
	refused, b := failsWith(t, "two replicas or shards"), l.Backends[0]
	refused(nil, l.CheckSuccessor(must(t)(l.EditBuckets().CreateBucket("new", groupsOf("125"), nil))))
	refused(l.EditMembers().Change(&Change{Weights: map[foci.BackendID]uint32{b.ID: 1000}}, source("")))
	refused(l.EditMembers().Change(&Change{RemoveNodes: []foci.NodeID{b.Node}}, source("")))
	must(t)(l, l.CheckSuccessor(must(t)(l.EditMembers().RemoveLostNodes([]foci.NodeID{b.Node}))))

	for disks := 4; disks < 12; disks++ {
		l = must(t)(must(t)(initFrom(diskPlan(disks))).EditMembers().MakeManual())
		for _, g := range l.DefaultGroups {
			must(t)(l.EditMembers().Change(&Change{AddBackends: []Backend{{Node: l.Nodes[0].ID, Group: g}}}, source("")))
		}
	}
}

func TestCanceledReplacementKeepsReplicasOnSeparateDisks(t *testing.T) {
	l := must(t)(rotated(t, 3, 3, 2).EditGroups().ChangeGroups("", groupsOf("13"), nil))
	for !SameGroups(l.Regroup.Groups, groupsOf("13")) {
		l = afterWork(t, l)
	}
	// The first range of group 3 moves to the disk of group 2, which a cancellation would bring back beside group 3.
	next := newDraft(l)
	from, to := next.Backends[next.backendFor(l.Backends[2].ID, 3)], next.Backends[next.backendFor(l.Backends[1].ID, 3)]
	next.Moves = Moves{{Group: 3, To: to.ID, Began: next.Epoch, Healing: true, TokenRanges: []TokenRange{{From: 0, End: 100, Owner: from.ID}}}}
	l = must(t)(next.Layout, l.CheckSuccessor(must(t)(next.validated())))
	failsWith(t, "two replicas or shards")(nil, l.CheckSuccessor(must(t)(l.EditGroups().CancelRegroup(nil))))
}

func TestChangeToOneReplicaCanAlwaysBeCanceled(t *testing.T) {
	l := must(t)(rotated(t, 3, 4, 3).EditGroups().ChangeGroups("scratch", groupsOf("4"), nil)) // Groups 1 and 4 have the same disks.
	for ; l.Regroup != nil; l = afterWork(t, l) {
		back := must(t)(l.EditGroups().CancelRegroup(nil))
		must(t)(l, l.CheckSuccessor(back))
		for back.Regroup != nil {
			next := afterWork(t, back)
			back = must(t)(next, back.CheckSuccessor(next))
		}
	}
}
