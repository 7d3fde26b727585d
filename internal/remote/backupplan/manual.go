package backupplan

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/base/display"
)

const (
	// minDay is the minimum time between two items of [Manual.Days]. A cron line that runs only during office hours
	// then looks like a daily one, so its backups are not reported as late during the night.
	minDay = 20 * time.Hour
	// maxDays covers a week, so that the longest pause includes a weekend.
	maxDays = 9
	// minRegular is how many similar pauses it takes to conclude that a timer starts the runs.
	minRegular = 3
	// attemptReported is how long the status shows a single failure to create a repository. The report expires because
	// the location may have been mistyped.
	attemptReported = 8 * 24 * time.Hour
)

// Manual is the state of the backups that foci backups create adds to a repository.
type Manual struct {
	Memo
	// Buckets is the selection of the latest run.
	Buckets []string `json:"buckets,omitempty"`
	// Ran is when the latest run began, and Failure says why that run made no backup.
	Ran     time.Time `json:"ran"`
	Failure string    `json:"failure,omitempty"`
	// Runs counts the runs in this repository. Days holds the times of some recent runs of the whole series.
	Runs int         `json:"runs"`
	Days []time.Time `json:"days,omitempty"`
}

// Note records the start of a run.
func (m *Manual) Note(began time.Time) {
	m.Ran, m.Runs = began, m.Runs+1
	m.Days = slices.DeleteFunc(slices.Clone(m.Days), began.Before) // A clock was wrong.
	if n := len(m.Days); n == 0 || began.Sub(m.Days[n-1]) >= minDay {
		m.Days = append(m.Days[max(n+1-maxDays, 0):], began)
	}
}

// Trim limits the size of the state.
func (m *Manual) Trim() { m.Inventory.trim(maxManualInventory) }

// Interval returns the longest recent pause between two runs. It returns 0 unless the runs are regular.
func (m *Manual) Interval() time.Duration {
	var pauses []time.Duration
	for i := 1; i < len(m.Days); i++ {
		pauses = append(pauses, m.Days[i].Sub(m.Days[i-1]))
	}
	slices.Sort(pauses)
	for i := minRegular - 1; i < len(pauses); i++ {
		if shortest := pauses[i+1-minRegular]; pauses[i]-shortest <= shortest/8 {
			return pauses[len(pauses)-1]
		}
	}
	return 0
}

// VerifyRuns returns the number of runs that together verify the repository, for a run that begins now. Rare runs verify
// larger shares, so that every file is read within [VerifyPeriod].
func (m *Manual) VerifyRuns(now time.Time) int {
	const day = 24 * time.Hour
	return max(int(VerifyPeriod/max(now.Sub(cmp.Or(m.Began, now)), day)), 1)
}

func (r *Repository) report(now time.Time) Report {
	m := r.Manual
	report := Report{
		Name: r.Name(), Manual: true, Interval: m.Interval(), Backup: m.Backup, Encryption: r.Kind,
		Spec: Spec{Repository: r.Location, Buckets: m.Buckets},
		Last: m.Complete, Age: max(now.Sub(cmp.Or(m.Complete, m.Ran)), 0), Problems: m.problems(m.Failure, now),
	}
	report.setProtection(&m.Memo, now)
	if r.Local {
		report.Machine = r.Host
	}
	if age := now.Sub(cmp.Or(m.Began, m.Ran)); report.Interval > 0 && age > LateAfter(report.Interval) {
		usual := "the newest backup is " + display.Duration(age) + " old, although the backups were at most " + display.Duration(report.Interval) + " apart"
		report.Problems[Late] = join(usual, m.Failure)
	}
	if !report.chooseProblem() && m.Backup == "" {
		report.State, report.Reason = Pending, "the first backup has not finished"
	}
	return report
}
