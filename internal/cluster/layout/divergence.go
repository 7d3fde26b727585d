package layout

import (
	"slices"

	"github.com/foci-store/foci"
)

// divergedAt returns the first epoch at which two layouts of one lineage
// diverged, as far as their histories show. It returns 0 if one descends from
// the other. Layouts diverge when keepers restored from an old backup reuse
// epochs.
func divergedAt(one, other *Layout) foci.Epoch {
	to := min(one.Epoch, other.Epoch)
	switches := firstDifference(one.Recent, other.Recent, max(one.Since, other.Since), to,
		func(s *Switch) foci.Epoch { return s.Epoch }, func(a, b *Switch) bool { return slices.Equal(a.TokenRanges, b.TokenRanges) })
	events := firstDifference(one.History, other.History, max(one.historyStart(), other.historyStart()), to,
		func(e *Event) foci.Epoch { return e.Epoch }, func(a, b *Event) bool { return a.Why == b.Why && a.Time.Equal(b.Time) })
	if switches == 0 || events != 0 && events < switches {
		return events
	}
	return switches
}

// historyStart returns the highest epoch whose events may be missing from the history.
func (l *Layout) historyStart() foci.Epoch {
	if len(l.History) < MaxHistory {
		return 0
	}
	return l.History[0].Epoch
}

// firstDifference returns the epoch of the first difference between two lists within the
// epochs (from, to], or 0 if there is none.
func firstDifference[E any](one, other []E, from, to foci.Epoch, epoch func(*E) foci.Epoch, same func(a, b *E) bool) foci.Epoch {
	next := func(list []E) (first *E, rest []E) {
		for i := range list {
			if e := epoch(&list[i]); e > from && e <= to {
				return &list[i], list[i+1:]
			}
		}
		return nil, nil
	}
	for {
		var a, b *E
		a, one = next(one)
		b, other = next(other)
		switch {
		case a == nil && b == nil:
			return 0
		case a == nil:
			return epoch(b)
		case b == nil:
			return epoch(a)
		case epoch(a) != epoch(b) || !same(a, b):
			return min(epoch(a), epoch(b))
		}
	}
}
