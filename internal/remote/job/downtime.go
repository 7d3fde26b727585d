package job

import (
	"cmp"
	"slices"
	"time"
)

// Downtime is a period in which, according to a mirror's saved state, no node ran the mirror. If the destination
// nevertheless received copies in that period, the cluster was rolled back to an earlier state, and has lost the copied
// writes.
type Downtime struct {
	From time.Time `json:"from"` // From is the last save of a run.
	To   time.Time `json:"to"`   // To is the start of the next run.
}

// maxDowntimes limits [State.Downtimes].
const maxDowntimes = 32

// DowntimesUntil returns the saved downtimes, and the period from the last save until now. If there are more than
// maxDowntimes, it drops the shortest of the saved downtimes.
func (s *State) DowntimesUntil(now time.Time) []Downtime {
	all := slices.Clone(s.Downtimes)
	if s.Start == 0 {
		return all
	}
	if len(all) >= maxDowntimes {
		slices.SortFunc(all, func(a, b Downtime) int { return cmp.Compare(b.To.Sub(b.From), a.To.Sub(a.From)) })
		all = all[:maxDowntimes-1]
	}
	return append(all, Downtime{From: s.Saved.UTC(), To: now.UTC()})
}
