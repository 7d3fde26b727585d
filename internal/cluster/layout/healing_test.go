package layout

import (
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

// The stories of package healplan test the edits that move ranges.

func TestInvalidHealingIsRefused(t *testing.T) {
	for want, change := range map[string]func(*Layout){
		"disk delay":                  func(l *Layout) { l.Policy.DiskDelay = 0 },
		"node delay":                  func(l *Layout) { l.Policy.NodeDelay = MaxHealingDelay + 1 },
		"margin":                      func(l *Layout) { l.Policy.Margin = 100 },
		"is listed twice":             func(l *Layout) { l.Maintenance[1].Node = foci.NodeID{} },
		"maintenance lasts":           func(l *Layout) { l.Maintenance[0].Left = 0 },
		"maintenance began":           func(l *Layout) { l.Maintenance[0].Since = l.Epoch + 1 },
		"group is not in the layout":  func(l *Layout) { l.Vacancies[1].Group = 99 },
		"not valid for a backend":     func(l *Layout) { l.Vacancies[1].Weight = 0 },
		"unknown state":               func(l *Layout) { l.Vacancies[1].State = "gone" },
		"unknown cause":               func(l *Layout) { l.Vacancies[1].Cause = "" },
		"state vacant contradicts":    func(l *Layout) { l.Vacancies[0].State = Vacant },
		"state returning contradicts": func(l *Layout) { l.Vacancies[1].State = Returning },
		"can be held":                 func(l *Layout) { l.Moves[0].Healing = false },
	} {
		l := must(t)(Parse(golden(t, "level4-healing")))
		change(l)
		if err := l.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want an error with %q", err, want)
		}
	}
}

func TestNewBackendEndsTheVacancyOfItsDirectory(t *testing.T) {
	l := made(t, plan(4, 3))
	failed, other := l.Backends[0], l.Backends[3]
	l = must(t)(l.EditHealing().Drain(failed.ID, Failure{Cause: DiskFailed}, Room{other.ID: 1}, true))
	l = must(t)(must(t)(l.EditMoves().SwitchMove(other.ID)).EditMoves().FinishMove(other.ID, foci.Birth{1}))
	if !l.IsVacant(failed.ID) {
		t.Fatalf("the backend is not vacant: %+v", l.Vacancies)
	}
	if got := l.KeeperIDs()[0]; got != failed.Node {
		t.Errorf("the vacancy has changed the first keeper to %v", got)
	}
	l = must(t)(l.EditMembers().Change(&Change{AddBackends: []Backend{{Node: failed.Node, Group: 1, Dir: failed.Dir}}}, source("add")))
	if len(l.Vacancies) > 0 {
		t.Errorf("the vacancy remains: %+v", l.Vacancies)
	}
}

func TestAcceptedLossLeavesNoVacancy(t *testing.T) {
	l := made(t, plan(4, 3))
	failed, other, birth := l.Backends[0].ID, l.Backends[3].ID, foci.Birth{1}
	l = must(t)(l.EditHealing().Drain(failed, Failure{Cause: DiskFailed}, Room{other: 1}, true))
	l = must(t)(l.EditMoves().SwitchMove(other))
	for name, accepted := range map[string]*Layout{
		"AcceptLoss": must(t)(l.EditMoves().AcceptLoss(other)),
		"Claim":      must(t)(l.EditMoves().Claim(other, birth, true)),
	} {
		if must(t)(accepted.EditMoves().FinishMove(other, birth)).IsVacant(failed) {
			t.Errorf("after %s, the node would empty a disk that may hold the only copy of some data", name)
		}
	}
}
