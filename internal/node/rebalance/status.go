package rebalance

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/report"
)

// report records why the move is waiting and why it is stuck. Either reason may be empty.
func (w *filling) report(m *layout.Move, waiting, stuck string) {
	why := cmp.Or(stuck, waiting)
	w.why.Store(&why)
	if stuck == "" {
		m = nil
	}
	w.stuck.Store(m)
}

// isStuck reports whether m is stuck. It ignores a report from before an administrator changed the move.
func (w *filling) isStuck(m *layout.Move) bool {
	stuck := w.stuck.Load()
	return sameStage(stuck, m) && stuck.Accepted == m.Accepted && stuck.AwaitAll == m.AwaitAll
}

// Status describes the moves to this node's backends.
func (f *Filler) Status() []report.MoveReport {
	all := []report.MoveReport{}
	l := f.cfg.Host.Layout()
	if l == nil {
		return all
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range l.Moves {
		m := &l.Moves[i]
		w := f.filling[m.To]
		if w == nil {
			continue // work on this move has not started yet
		}
		s := report.MoveReport{Backend: m.To, Group: m.Group, Merging: m.Switched != 0, Lost: !m.Birth.IsZero(), Began: w.began, Objects: w.moved.Load(), Stuck: w.isStuck(m)}
		if why := w.why.Load(); why != nil {
			s.Why = *why
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b report.MoveReport) int { return cmp.Compare(a.Backend.String(), b.Backend.String()) })
	return all
}

// copied counts what a backend has copied for one change of groups since the node started.
type copied struct {
	change         foci.Epoch // change is the epoch at which the change began.
	objects, bytes atomic.Int64
}

// RegroupStatus describes this node's backends that are workers in the current stage of a change of groups.
func (f *Filler) RegroupStatus() (all []report.GroupWork) {
	l := f.cfg.Host.Layout()
	if l == nil || l.Regroup == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range l.Backends {
		b := &l.Backends[i]
		c := f.copied[b.ID]
		if c == nil || c.change != l.Regrouped || !slices.Contains(l.Regroup.Workers(), b.Group) {
			continue
		}
		var s report.GroupWork
		if w := f.filling[b.ID]; !l.HasRegroupWork(b) {
			s.Fraction = 1
		} else if w != nil {
			s = *cmp.Or(w.regrouping.Load(), &s)
			s.Why = *cmp.Or(w.why.Load(), &s.Why)
		}
		s.Backend, s.Group, s.Objects, s.Bytes = b.ID, b.Group, c.objects.Load(), c.bytes.Load()
		all = append(all, s)
	}
	return all
}
