package layout

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
)

// TestGiveUp: the only node with a part of a group burns in the middle of a move, before the switch and
// after it.
func TestGiveUp(t *testing.T) {
	for _, switched := range []bool{false, true} {
		l := made(t, plan(3, 1))
		gone := l.Backends[0].ID
		if _, err := l.EditMoves().GiveUp(gone); foci.KindOf(err) != foci.Invalid {
			t.Errorf("nothing moves: %v", err)
		}
		l = must(t)(l.EditMembers().Change(&Change{Remove: []foci.BackendID{gone}}, nil))
		if switched {
			l = must(t)(l.EditMoves().SwitchMove(l.Moves[0].To))
		}
		moves := len(l.Moves)
		l = must(t)(l.EditMoves().GiveUp(gone))
		if slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.ID == gone }) || len(l.Moves) != moves {
			t.Errorf("%d moves, want %d, of %+v", len(l.Moves), moves, l.Backends)
		}
		s, err := NewSnapshot(l)
		if err != nil {
			t.Fatal(err)
		}
		for len(l.Moves) > 0 {
			m := &l.Moves[0]
			if m.Switched != l.Epoch && moves == len(l.Moves) || m.Accepted {
				t.Errorf("%+v", m)
			}
			for _, p := range s.Fragments(m) {
				if len(p.Owners) > 0 {
					t.Errorf("%+v is waited for", p.Owners)
				}
			}
			l = must(t)(l.EditMoves().FinishMove(m.To, foci.Birth{1}))
		}
	}
}
