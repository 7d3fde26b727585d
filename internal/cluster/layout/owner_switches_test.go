package layout

import (
	"testing"
)

func TestOwnersSwitched(t *testing.T) {
	move := func(from, end Point) func(draft) {
		return func(next draft) { next.recordSwitch(next.Epoch, []TokenRange{{From: from, End: end}}) }
	}
	both := func(next draft) {
		move(1, 5)(next)
		next.switchSettings()
	}
	for name, tc := range map[string]struct {
		first, second func(draft)
		once, twice   bool
	}{
		"settings":                     {draft.switchSettings, draft.switchSettings, false, false},
		"adjacent ranges":              {move(1, 5), move(5, 1), true, false},
		"overlapping ranges":           {move(1, 5), move(9, 2), true, true},
		"the whole ring":               {move(1, 5), draft.switchWholeRing, true, true},
		"settings and a move together": {move(1, 5), both, true, true},
	} {
		l := automaticLayout(t, 1, 1, 1)
		start := l.Epoch
		for _, edit := range []func(draft){tc.first, tc.second} {
			next := newDraft(l)
			edit(next)
			text, err := next.Marshal()
			if err == nil {
				l, err = Parse(text)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if once, twice := l.OwnersSwitched(start); once != tc.once || twice != tc.twice {
			t.Errorf("%s: got %v and %v, want %v and %v", name, once, twice, tc.once, tc.twice)
		}
	}
}
