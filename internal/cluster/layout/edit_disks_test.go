package layout

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

// diskPlan returns a nodes file with n nodes of one disk each, and without groups.
func diskPlan(n int) string { return strings.ReplaceAll(plan(n, 1), "group = 1\n", "") }

func initFrom(text string) (*Layout, error) {
	p, err := ParsePlan([]byte(text))
	if err != nil {
		return nil, err
	}
	return Init(p, source(text))
}

// failsWith returns a function that requires an edit to fail with the given text.
func failsWith(t *testing.T, text string) func(*Layout, error) {
	return func(_ *Layout, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got the error %v, want %q", err, text)
		}
	}
}

func TestNodesFileWithoutGroups(t *testing.T) {
	for settings, replicas := range map[string]int{"": 3, "replicas = 2\n": 2, "replicas = 9\n": 7, "erasure = '4+2'\n": 5, "erasure = 'off'\n": 3} {
		l := must(t)(initFrom(settings + diskPlan(7) + "limit = '2 TB'\n"))
		if len(l.DefaultGroups) != replicas || (l.DefaultErasure != nil) != (replicas == 5) || l.Backends[6].Limit != 2e12 {
			t.Errorf("%q gives the layout %s", settings, encoded(t, l))
		}
	}
	for text, want := range map[string]string{
		diskPlan(2) + "group = 1\n":                           "node n0: a backend has no group",
		diskPlan(2) + "group = 0\n":                           "node n1: group 0",
		diskPlan(2) + "weight = 50\n":                         "a weight but no group",
		diskPlan(2) + "limit = 2\n":                           "with its unit",
		diskPlan(2) + "limit = '0'\n":                         "with its unit",
		diskPlan(2) + "limit = '1,5TB'\n":                     "line 12",
		diskPlan(1) + "[[node.backend]]\ndir = '/srv/n0/b'\n": "overlaps",
		diskPlan(1) + "[[node.backend]]\ndir = '/srv/n0/'\n":  "overlaps",
		"default_groups = [1]\n" + diskPlan(1):                "write replicas",
		"replicas = 0\n" + diskPlan(1):                        "0 replicas",
		"replicas = -1\n" + diskPlan(1):                       "-1 replicas",
		"erasure = '4+2'\n" + diskPlan(5):                     "needs 6 disks",
		"erasure = '4+2'\nreplicas = 3\n" + diskPlan(6):       "need 5 replicas",
		"replicas = 3\n" + plan(3, 3):                         "need automatic placement",
		plan(3, 3) + "limit = '2TB'\n":                        "needs automatic placement",
	} {
		failsWith(t, want)(initFrom(text))
	}
}

func FuzzParseLimit(f *testing.F) {
	f.Add("1.5TB")
	f.Fuzz(func(t *testing.T, text string) {
		if limit, err := ParseLimit(text); err == nil && text != "none" && limit <= DiskReserve {
			t.Errorf("%q gives the limit %d", text, limit)
		}
	})
}

func TestDiskChangeRefuses(t *testing.T) {
	l := must(t)(initFrom(diskPlan(4)))
	node, disk, extra := l.Nodes[0].ID, l.Backends[0].ID, l.Backends[4].ID
	for _, c := range []struct {
		Change
		want string
	}{
		{Change{AddBackends: []Backend{{Node: node, DiskFields: DiskFields{Disk: disk}}}}, "the cluster maintains"},
		{Change{AddNodes: []Node{{Name: "x", Place: Place{Zone: "z"}}}}, "the cluster maintains"},
		{Change{AddBackends: []Backend{{Node: node, Group: SpareGroup}}}, "placed automatically"},
		{Change{AddBackends: []Backend{{Node: node, Group: 9, Dir: "/srv/n0/ssd"}}}, "overlaps"},
		{Change{AddBackends: []Backend{{Node: node, Dir: "/srv"}}}, "overlaps"},
		{Change{Remove: []foci.BackendID{extra}}, "name the disk"},
		{Change{Limits: map[foci.BackendID]int64{extra: 1 << 30}}, "name the disk"},
		{Change{Limits: map[foci.BackendID]int64{disk: -1}}, "negative"},
		{Change{Redraw: []foci.BackendID{disk}}, "placed automatically"},
	} {
		failsWith(t, c.want)(l.EditMembers().Change(&c.Change, source("")))
	}
	failsWith(t, "not being removed")(l.EditMembers().Cancel(disk))
}

func TestSwitchWaitsForChanges(t *testing.T) {
	l := must(t)(initFrom(plan(4, 3)))
	change := &Change{Remove: []foci.BackendID{l.Backends[3].ID}}
	failsWith(t, "still moving")(must(t)(l.EditMembers().Change(change, source(""))).EditMembers().MakeAutomatic())
	failsWith(t, "change of groups")(must(t)(l.EditGroups().ChangeGroups("", []foci.Group{1, 2}, nil)).EditMembers().MakeAutomatic())
	reservation := &Change{AddBackends: []Backend{{Node: l.Nodes[0].ID, Group: reservedGroups + 2}}}
	failsWith(t, "layout spread")(must(t)(l.EditMembers().Change(reservation, source(""))).EditMembers().MakeAutomatic())

	vacant := foci.BackendID{1}
	off := l.HealingPolicy()
	off.Enabled = false
	l.Policy, l.Vacancies = &off, []Vacancy{{ID: vacant, Node: l.Nodes[0].ID, Group: 2, Weight: 1, State: Vacant, Cause: DiskFailed}}
	l = must(t)(l.EditMembers().MakeAutomatic())
	if !l.HealingPolicy().Enabled || l.VacancyOf(vacant).Disk != vacant {
		t.Errorf("healing is off, or the vacant backend is no disk: %s", encoded(t, l))
	}
	change.Remove = append(change.Remove, vacant)
	l = must(t)(l.EditMembers().Change(change, source("")))
	if len(l.Vacancies) > 0 {
		t.Errorf("a removed disk can return: %+v", l.Vacancies)
	}
	failsWith(t, "still being removed")(l.EditMembers().MakeManual())
}

func TestManualWeightsKeepTheData(t *testing.T) {
	l := must(t)(must(t)(initFrom(diskPlan(5))).EditMembers().MakeManual())
	same := &Change{Weights: map[foci.BackendID]uint32{}}
	for _, b := range l.Backends {
		same.Weights[b.ID] = b.Weight
	}
	for _, m := range must(t)(l.EditMembers().Change(same, source(""))).Moves {
		if m.Fraction() > 0.01 {
			t.Errorf("unchanged weights move %.3f of group %d", m.Fraction(), m.Group)
		}
	}
}

// TestOperatorsWalk mixes the operator's edits with the planner's moves, in both kinds of placement.
func TestOperatorsWalk(t *testing.T) {
	applied := make(map[string]int)
	for seed := range 20 {
		ids := source(fmt.Sprint(seed))
		r, l := rand.New(ids), must(t)(initFrom(diskPlan(4+seed%4)))
		for range 60 {
			name, next, err := randomDiskEdit(l, r, ids)
			if refusal, ok := err.(*foci.Error); ok && refusal.Fix != "" { // The errors of validation have no remedy.
				continue
			}
			if err == nil && name != "automatic" {
				err = l.CheckSuccessor(next)
			}
			if err != nil {
				t.Fatalf("seed %d, epoch %d, %s: %v", seed, l.Epoch, name, err)
			}
			l = next
			applied[name]++
			if parsed := must(t)(Parse([]byte(encoded(t, l)))); snapshot(t, parsed).Sum() != snapshot(t, l).Sum() {
				t.Fatalf("seed %d, %s: the receivers of the layout compute another checksum", seed, name)
			}
		}
	}
	if len(applied) != 10 {
		t.Errorf("some edits never succeeded: %v", applied)
	}
}

func randomDiskEdit(l *Layout, r *rand.Rand, ids *rand.ChaCha8) (name string, next *Layout, err error) {
	b, ed := l.Backends[r.IntN(len(l.Backends))], l.EditMembers()
	name = []string{"add", "add", "remove", "remove node", "cancel", "cancel", "give up", "lose", "manual", "automatic"}[r.IntN(10)]
	switch {
	case len(l.Moves) > 0 && r.IntN(3) > 0:
		name = "advance"
		if m := l.Moves[r.IntN(len(l.Moves))]; m.Switched == 0 {
			next, err = l.EditMoves().SwitchMove(m.To)
		} else {
			next, err = l.EditMoves().FinishMove(m.To, foci.Birth{})
		}
	case len(l.Moves) == 0 && l.IsAutomatic() && r.IntN(2) == 0:
		m, err := l.Model()
		if err != nil {
			return "round", nil, err
		}
		moves, _ := m.Next() // The operator may have removed too many disks.
		next, err = l.EditHealing().MoveSlots(m, moves, nil)
		return "round", next, err
	case name == "add" && l.IsAutomatic():
		next, err = ed.Change(&Change{AddBackends: []Backend{{Node: b.Node}}}, ids)
	case name == "add":
		next, err = ed.Change(&Change{AddBackends: []Backend{{Node: b.Node, Group: foci.Group(1 + r.IntN(4))}}}, ids)
	case name == "remove":
		next, err = ed.Change(&Change{Remove: []foci.BackendID{b.ID}, AcceptLower: true}, ids)
	case name == "remove node":
		next, err = ed.Change(&Change{RemoveNodes: []foci.NodeID{b.Node}}, ids)
	case name == "cancel":
		next, err = ed.Cancel(b.ID)
	case name == "give up":
		next, err = ed.GiveUp(b.ID)
	case name == "lose":
		next, err = ed.RemoveLostNodes([]foci.NodeID{b.Node})
		if err == nil && slices.ContainsFunc(next.Backends, func(o Backend) bool { return o.Node == b.Node }) {
			err = fmt.Errorf("the lost node %v still has a backend", b.Node)
		}
	case name == "manual":
		next, err = ed.MakeManual()
	default:
		next, err = ed.MakeAutomatic()
	}
	return name, next, err
}
