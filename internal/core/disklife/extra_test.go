package disklife

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskhealth"
)

func TestExtraBackendNeedsItsServedMain(t *testing.T) {
	for state := Unseen; state <= Emptied; state++ {
		for _, order := range []Order{NoOrder, Refill} {
			for _, isKnown := range []bool{false, true} {
				f := Facts{Main: &Main{State: state}, Order: order, IsMarkedLost: true, Random: foci.Birth{1}}
				f.Sight.IsKnown, f.Layout = isKnown, Listing{Birth: f.Random, IsFilling: true}
				if d := new(Machine).Step(&f, new(diskhealth.History)); d.Action != Wait {
					t.Errorf("main state %d, order %d, known %v: the action is %d", state, order, isKnown, d.Action)
				}
			}
		}
	}
}

func TestLeftovers(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Leftover, *Survey)
		want   Action
	}{
		"rebuilt":       {func(*Leftover, *Survey) {}, Erase},
		"handed over":   {func(l *Leftover, s *Survey) { l.Record, *s = l.Record.Listed(Listing{IsExtra: true}), Survey{} }, Erase},
		"old survey":    {func(_ *Leftover, s *Survey) { s.Epoch-- }, SurveyNodes},
		"newer layout":  {func(_ *Leftover, s *Survey) { s.IsCurrent = false }, Wait},
		"unreadable":    {func(_ *Leftover, s *Survey) { s.IsReadable = false }, Wait},
		"old layout":    {func(l *Leftover, _ *Survey) { l.Created = 10 }, Wait},
		"draining disk": {func(l *Leftover, _ *Survey) { l.Main.IsDraining = true }, Wait},
		"healing off":   {func(l *Leftover, _ *Survey) { l.Main.IsHealingOn = false }, Wait},
		"missed loss":   {func(l *Leftover, _ *Survey) { l.Main.SparedAt = 7 }, Wait},
		"accepted loss": {func(l *Leftover, _ *Survey) {
			l.Record = l.Record.Listed(Listing{IsExtra: true, IsSpared: true}).Listed(Listing{IsExtra: true})
		}, Wait},
		"loss of another backend": {func(l *Leftover, _ *Survey) {
			l.Record, l.Main.SparedAt = l.Record.Listed(Listing{IsExtra: true, HasRanges: true, SparedAt: 7}), 7
		}, Erase},
	} {
		l, s := Leftover{Created: 5, Main: Listing{Epoch: 9, IsHealingOn: true}}, Survey{Epoch: 9, IsCurrent: true, IsReadable: true}
		c.change(&l, &s)
		if got := l.Decide(s); got != c.want {
			t.Errorf("%s: the action is %d, want %d", name, got, c.want)
		}
	}
}
