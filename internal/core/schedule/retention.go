package schedule

import (
	"fmt"
	"strings"
	"time"
)

// Retention says which backups of a series to keep. Its rules work like those of snapshots. The JSON form is stored.
type Retention struct {
	Last    int `json:"last,omitempty"` // Last is the number of newest backups to keep.
	Hourly  int `json:"hourly,omitempty"`
	Daily   int `json:"daily,omitempty"`
	Weekly  int `json:"weekly,omitempty"`
	Monthly int `json:"monthly,omitempty"`
}

// Counts returns the fields in their order.
func (r Retention) Counts() [5]int { return [5]int{r.Last, r.Hourly, r.Daily, r.Weekly, r.Monthly} }

// String returns a phrase such as "7 daily, 4 weekly".
func (r Retention) String() string {
	var parts []string
	for i, format := range []string{"last %d", "%d hourly", "%d daily", "%d weekly", "%d monthly"} {
		if n := r.Counts()[i]; n != 0 {
			parts = append(parts, fmt.Sprintf(format, n))
		}
	}
	return strings.Join(parts, ", ")
}

// Keeps reports which backups to keep. The times must be in the order in which the backups were created, which is not
// ascending if a clock was wrong. The newest backup is always kept, and the zero Retention keeps all backups.
func (r Retention) Keeps(times []int64) []bool {
	kept := make([]bool, len(times))
	for i := range kept {
		kept[i] = r == Retention{} || len(times)-i <= max(r.Last, 1)
	}
	for _, rule := range calendar(r.Hourly, r.Daily, r.Weekly, r.Monthly) {
		rule.mark(times, kept)
	}
	return kept
}

func calendar(hourly, daily, weekly, monthly int) []rule {
	const day = 24 * time.Hour
	return []rule{{hourly, time.Hour}, {daily, day}, {weekly, 7 * day}, {monthly, 0}}
}

// mark sets an element of the kept slice for the first backup in each of the rule's last periods.
func (r rule) mark(times []int64, kept []bool) {
	if r.keep <= 0 {
		return
	}
	var firsts []int
	seen := map[int64]bool{}
	for i, at := range times {
		if period := r.period(at); !seen[period] {
			seen[period], firsts = true, append(firsts, i)
		}
	}
	for _, i := range firsts[max(len(firsts)-r.keep, 0):] {
		kept[i] = true
	}
}
