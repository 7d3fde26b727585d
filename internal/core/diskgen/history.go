package diskgen

import (
	"slices"

	"github.com/foci-store/foci/internal/protocol/wire"
)

// MaxRuns is the number of runs that a directory remembers.
const MaxRuns = 4096

// Run is the part of a log that one opening of the directory has written.
type Run = wire.Run

// History describes a log. Unlike the log's segments, a history is not changed by compaction.
type History struct {
	Runs []Run // Runs is in log order. It omits the oldest runs, and the runs of releases before 0.9.0.
	End  wire.LogPos
}

// Begin returns the runs of a directory whose log continues with a new run. It drops the runs that have written nothing.
func (h History) Begin(id uint64) []Run {
	runs := slices.DeleteFunc(slices.Clone(h.Runs), func(r Run) bool { return !r.Began.Before(h.End) })
	runs = append(runs, Run{ID: id, Began: h.End})
	return runs[max(0, len(runs)-MaxRuns):]
}

// RunAt returns the ID of the run that has written the bytes before a position, or zero if that run is unknown.
func (h History) RunAt(end wire.LogPos) uint64 {
	for _, r := range slices.Backward(h.Runs) {
		if r.Began.Before(end) {
			return r.ID
		}
	}
	return 0
}

// Contains reports whether the log has everything that the given run had written up to a position. A log that merely
// extends past that position proves nothing, because a copy's log can grow independently of the original. If either run
// is unknown, only the positions are compared, so a directory that has lost its list of runs stays in quorum.
func (h History) Contains(run uint64, end wire.LogPos) bool {
	if h.End.Before(end) {
		return false
	}
	own := h.RunAt(end)
	return own == run || own == 0 || run == 0
}

// recent returns the latest runs that have written the bytes before a position.
func (h History) recent(end wire.LogPos) (runs wire.Runs) {
	n := 0
	for _, r := range slices.Backward(h.Runs) {
		if n == len(runs) {
			break
		}
		if r.Began.Before(end) {
			runs[n] = r
			n++
		}
	}
	return runs
}

// containsSyncPoint is like [History.Contains] for an observer's sync point.
func (h History) containsSyncPoint(m *wire.Generation) bool { return h.Contains(m.Runs[0].ID, m.End) }

// divergesFrom reports whether this log lacks a sync point and may also have writes of its own. This log has no such
// writes if it is a prefix of the log that reached the sync point. That is the case if, in both logs, the same run
// wrote the bytes before this log's end position. A log that ends before all of the sync point's runs counts as
// diverged, because a needless refill is safe and a wrong merge is not. A log without runs can be compared only by its
// position.
func (h History) divergesFrom(m *wire.Generation) bool {
	own := h.RunAt(h.End)
	if own == 0 || m.Runs[0].ID == 0 || h.containsSyncPoint(m) {
		return false
	}
	i := slices.IndexFunc(m.Runs[:], func(r Run) bool { return r.Began.Before(h.End) })
	return !h.End.Before(m.End) || i < 0 || m.Runs[i].ID != own
}
