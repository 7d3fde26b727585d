package sim

import (
	"testing"

	"github.com/foci-store/foci"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

// The checks of healing have exceptions for automatic placement. Each test shows an exception, and the violation beside
// it that the check must still find.

// newVerdict returns a verdict on an action that changes nothing, in an automatic cluster with the given number of
// default replicas and at least four disks. The test may modify the layout v.after.
func newVerdict(t *testing.T, replicas int) *verdict {
	for seed := range uint64(500) {
		h := newCluster(Places+seed, Correct).healing
		l := h.newest()
		if !h.placing.isAutomatic || len(l.set) != replicas || len(h.placing.disks()) < 4 || len(h.drives) == len(h.placing.disks()) {
			continue
		}
		v := &verdict{healingRun: h, before: l, after: new(*l)}
		v.Action, v.Next = &healing.Action{Text: "test"}, l.full.Layout
		return v
	}
	t.Fatal("no seed draws such a cluster")
	return nil
}

func (v *verdict) rejects(check func()) bool {
	v.err = nil
	check()
	return v.err != nil
}

// withFourthGroup returns the first layout with one more group, which stores nothing.
func (v *verdict) withFourthGroup() *production.Layout {
	return must(v.Next.WithGroups(must(v.Next.Model(production.Placement{Groups: []foci.Group{1, 2, 3, 4}}))))
}

// An extra backend is only a directory, so the disk stays in the cluster. Invariant 3 protects the directory's data.
func TestCheckLetsOnlyExtraBackendsLeave(t *testing.T) {
	v := newVerdict(t, 3)
	for _, d := range v.drives {
		v.after = new(*v.before)
		v.after.generations[d.at] = notListed
		if got := v.rejects(v.checkNoLoss); got != (d == d.main()) {
			t.Errorf("%v leaves: rejected = %v", d, got)
		}
		if d != d.main() && !v.rejects(v.checkHolders) {
			t.Errorf("%v may leave with its data", d)
		}
	}
}

func TestCheckLetsOnlyUnusedGroupsLoseTheirDisks(t *testing.T) {
	v := newVerdict(t, 3)
	unused := v.withFourthGroup()
	joining := must(unused.EditGroups().ChangeGroups(bucket, []foci.Group{1, 2, 3, 4}, nil))
	for l, isNeeded := range map[*production.Layout]bool{unused: false, joining: true} {
		v.before = v.project(l, v.before)
		d := v.replicaAt(v.before, 4, 0).owner
		d.generation = v.before.generations[d.at]
		v.after = new(*v.before)
		v.after.generations[d.at] = notListed
		if v.rejects(v.checkHolders) != isNeeded || v.keepsRanges(v.before, d) != isNeeded {
			t.Errorf("with the change %+v, the checks must need group 4: %v", l.Regroup, isNeeded)
		}
	}
}

// Two replicas have no quorum during any merge, so they could never move without the exception.
func TestCheckLetsOnlyBucketsWithoutSparePause(t *testing.T) {
	for _, tc := range []struct {
		replicas                       int
		isAutomatic, isOtherDown, want bool
	}{{2, true, false, true}, {2, true, true, false}, {2, false, false, false}, {3, true, false, true}, {3, true, true, false}} {
		v := newVerdict(t, tc.replicas)
		v.placing.isAutomatic = tc.isAutomatic
		works := func(d *drive) bool { return !tc.isOtherDown || d != v.replicaAt(v.before, 2, 0).owner }
		if got := v.hasQuorumWithout(v.before, 1, 0, works); got != tc.want {
			t.Errorf("%+v: got %v", tc, got)
		}
	}
}

// A move in a group that has not joined yet has no sources, and so copies nothing.
func TestCheckNeedsRoomUnlessAMoveCopiesNothing(t *testing.T) {
	v := newVerdict(t, 3)
	v.before = v.project(must(v.withFourthGroup().EditGroups().ChangeGroups(bucket, []foci.Group{1, 2, 3, 4}, nil)), v.before)
	v.window = []sample{{drives: make([]driveSample, len(v.drives))}} // No disk has room.
	for g, copies := range map[foci.Group]bool{1: true, 4: false} {
		d := v.replicaAt(v.before, g, 0).owner
		v.after = v.project(v.before.full.Layout, v.before)
		v.after.shares[d.at].incoming = 0.1
		v.gains = []gain{{move: &production.Move{Group: g, To: d.backend}}}
		if got := v.rejects(v.checkRoom); got != copies {
			t.Errorf("a move in group %d to a full disk: rejected = %v", g, got)
		}
	}
}

func TestCheckSkipsOnlyTokensThatKeepMerging(t *testing.T) {
	v := newVerdict(t, 3)
	before, emptied := v.before.full, v.Next.Clone()
	d := v.replicaAt(v.before, 1, 0).owner
	for i := range emptied.Backends {
		emptied.Backends[i].Birth = birthOf(1)
	}
	move := func(switched foci.Epoch) *production.Move {
		return &production.Move{Group: 1, To: d.backend, Switched: switched}
	}
	if !continues(before, before, move(2), move(3)) {
		t.Error("a merge that gains tokens counts as new")
	}
	if continues(before, before, move(2), move(0)) || continues(before, before, move(0), move(3)) {
		t.Error("the checks skip a move that changes between copying and merging")
	}
	if continues(before, must(production.NewSnapshot(emptied)), move(2), move(3)) {
		t.Error("the checks skip a merge whose target has lost its data")
	}
}
