package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// MaxRecent is the number of individual switches that a layout records.
const MaxRecent = 16

// SwitchMove makes a backend the owner of the ranges that it has copied. It
// fails with Busy while another switched move overlaps those ranges, because a range may change its
// owner in only one group at a time.
func (l *Layout) SwitchMove(to foci.BackendID) (*Layout, error) {
	next := l.next()
	m, err := next.moveTo(to)
	if err != nil {
		return nil, err
	}
	if m.Switched != 0 {
		return nil, refuse(foci.Invalid, next.name(to), "the move has already transferred ownership to this backend", "finish the move")
	}
	if err := next.switchOwners(m); err != nil {
		return nil, err
	}
	next.recordSwitch(m.TokenRanges)
	return next.validated()
}

func (l *Layout) switchOwners(m *Move) error {
	tokenRanges := ringRanges(m.TokenRanges)
	for i := range l.Moves {
		if o := &l.Moves[i]; o.Switched != 0 && overlap(tokenRanges, ringRanges(o.TokenRanges)) {
			return refuse(foci.Busy, l.name(m.To), "some of the same token ranges are moving to "+l.name(o.To), "wait until that move is done")
		}
	}
	group, index := l.members(m.Group)
	ranges := make([]ring.Range, len(m.TokenRanges))
	for i, a := range m.TokenRanges {
		ranges[i] = a.onRing()
	}
	to := slices.IndexFunc(group, func(b ring.Backend) bool { return b.ID == m.To })
	if err := ring.Take(group, to, ranges); err != nil {
		return err
	}
	for i := range group {
		// Taking the middle of a range splits it in two and adds a point. If several backends divide a range,
		// the backends that take its ends must switch first.
		if len(group[i].Points) > foci.MaxPoints {
			return refuse(foci.Busy, l.name(m.To), l.name(group[i].ID)+" would have too many points", "switch the other moves of the group first")
		}
	}
	l.setPoints(group, index)
	m.Switched = l.Epoch
	return nil
}

// recordSwitch records that the owners of the token ranges changed at this epoch.
func (l *Layout) recordSwitch(tokenRanges []TokenRange) {
	s := Switch{Epoch: l.Epoch}
	for _, a := range tokenRanges {
		if n := len(s.TokenRanges); n > 0 && s.TokenRanges[n-1].End == a.From && s.TokenRanges[n-1].From != a.End {
			s.TokenRanges[n-1].End = a.End
		} else {
			s.TokenRanges = append(s.TokenRanges, TokenRange{From: a.From, End: a.End})
		}
	}
	l.Recent = append(l.Recent, s)
	if len(l.Recent) > MaxRecent {
		l.Since = l.Recent[0].Epoch
		l.Recent = l.Recent[1:]
	}
}

// switchWholeRing makes every request with an older epoch stale. The layout may already have a switch for its epoch.
func (l *Layout) switchWholeRing() {
	l.Recent = slices.DeleteFunc(l.Recent, func(s Switch) bool { return s.Epoch == l.Epoch })
	if l.Since < l.Epoch {
		l.recordSwitch([]TokenRange{{}})
	}
}

// FinishMove ends a switched move: the backend has caught up with the old
// owners and joins quorums. The generation argument is the disk generation of the directory that reports
// completion. That generation becomes the backend's Birth, so any other directory counts as lost.
// FinishMove fails if the backend already has a different Birth.
func (l *Layout) FinishMove(to foci.BackendID, generation foci.Birth) (*Layout, error) {
	next := l.next()
	m, err := next.moveTo(to)
	if err != nil {
		return nil, err
	}
	if m.Switched == 0 {
		return nil, refuse(foci.Invalid, next.name(to), "its move is still copying data", "switch the move first")
	}
	b, err := next.backend(to)
	if err != nil {
		return nil, err
	}
	if !b.Birth.IsZero() && b.Birth != generation {
		return nil, refuse(foci.Invalid, next.name(to), "another directory has replaced this backend's directory", "remove the old directory from the node's configuration")
	}
	b.Birth = generation
	next.Moves = slices.DeleteFunc(next.Moves, func(m Move) bool { return m.To == to })
	next.dropUnusedBackends()
	return next.validated()
}

// CancelMove cancels a move in its copy phase. It also cancels the group's
// other copying moves, because they belong to the same change. Switched moves
// continue. Backends that were to be removed stay, new backends that own
// nothing are removed, and changed weights are kept.
func (l *Layout) CancelMove(to foci.BackendID) (*Layout, error) {
	next := l.next()
	m, err := next.moveTo(to)
	if err != nil {
		return nil, err
	}
	if m.Switched != 0 {
		return nil, refuse(foci.Invalid, next.name(to), "the move cannot be canceled, because the backend already owns the token ranges", "if the move does not finish, foci doctor names the cause and the remedy")
	}
	next.cancelCopies(m.Group)
	next.dropUnusedBackends()
	return next.validated()
}

// cancelCopies cancels the moves of a group that are still in their copy phase.
func (l *Layout) cancelCopies(g foci.Group) {
	l.Moves = slices.DeleteFunc(l.Moves, func(m Move) bool { return m.Group == g && m.Switched == 0 })
}

// Fraction returns the fraction of the ring that the move covers, in (0, 1].
func (m *Move) Fraction() (sum float64) {
	for _, a := range m.TokenRanges {
		sum += a.onRing().Fraction()
	}
	return sum
}

// Transfer is the part of a move that comes from one old owner.
type Transfer struct {
	From     foci.BackendID `json:"from"` // equals To if the data comes from the other groups
	To       foci.BackendID `json:"to"`
	Group    foci.Group     `json:"group"`
	Fraction float64        `json:"fraction"` // fraction of the ring, in (0, 1]
}

// Transfers lists all transfers in the order of the moves.
func (l *Layout) Transfers() []Transfer {
	var out []Transfer
	for i := range l.Moves {
		m := &l.Moves[i]
		first := len(out)
		for _, a := range m.TokenRanges {
			j := first + slices.IndexFunc(out[first:], func(t Transfer) bool { return t.From == a.Owner })
			if j < first {
				j = len(out)
				out = append(out, Transfer{From: a.Owner, To: m.To, Group: m.Group})
			}
			out[j].Fraction += a.onRing().Fraction()
		}
	}
	return out
}
