// Package schedule decides when a file system gets a scheduled snapshot, and which scheduled snapshots expire.
// [Retention] applies the same rules to backups. The functions are pure.
// Times are in Unix nanoseconds, and periods follow the calendar in UTC.
//
// A schedule has one rule for each kind of period. A rule looks at the last N periods that have a snapshot, and keeps
// the first snapshot of each. Rules count snapshots in the order of their creation and never look at their age. After
// downtime or a clock jump, a new snapshot therefore still displaces at most one snapshot per rule.
//
// A caller performs these steps, each as a compare-and-set on the catalog:
//
//  1. Call [Claim], and stop if it returns false. The claim's only purpose is to keep several nodes from pausing the
//     mounts for the same snapshot.
//  2. Take a temporary snapshot.
//  3. If the snapshot's time is still [Due], name the snapshot and call [Complete]. This check rules out duplicates.
//  4. After a failure, call [Fail].
package schedule

import (
	"slices"
	"time"

	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const (
	// maxSkew is how far in the future a snapshot may be and still count for the current period. A node whose clock is
	// behind then takes no second snapshot, and a snapshot that is dated far in the future does not stop the schedule.
	maxSkew = time.Hour
	// Lateness is how long a snapshot may be due before the schedule counts as failing.
	Lateness = 15 * time.Minute
	// maxError limits the stored text of an error, in bytes.
	maxError = 512
)

// retryBackoff sets the delays between the attempts to take a snapshot.
var retryBackoff = backoff.Policy{First: 30 * time.Second, Max: 8 * time.Minute}

type rule struct {
	keep   int
	length time.Duration // length is 0 for a calendar month.
}

func rules(s fsformat.Schedule) []rule {
	all := append([]rule{{int(s.Keep), s.Every}}, calendar(int(s.Hourly), int(s.Daily), int(s.Weekly), int(s.Monthly))...)
	return slices.DeleteFunc(all, func(r rule) bool { return r.keep == 0 })
}

// period returns a number that identifies the period of a time.
func (r rule) period(at int64) int64 {
	t := time.Unix(0, at).UTC()
	if r.length == 0 {
		return int64(12*t.Year() + int(t.Month()))
	}
	return t.Truncate(r.length).Unix() // Truncate counts from midnight on a Monday.
}

// Due reports whether the current period of some rule has no scheduled snapshot.
func Due(c *fsformat.Catalog, now int64) bool {
	return slices.ContainsFunc(rules(c.Schedule), func(r rule) bool {
		return !slices.ContainsFunc(c.Snapshots, func(s fsformat.Snapshot) bool {
			return s.Scheduled() && (r.period(s.Time) == r.period(now) || now < s.Time && s.Time < now+int64(maxSkew))
		})
	})
}

// Kept returns the snapshots that have not expired. Nothing expires while the schedule is off.
func Kept(c *fsformat.Catalog) []fsformat.Snapshot {
	var times []int64
	var generations []fsformat.Generation
	for _, s := range c.Snapshots {
		if s.Scheduled() {
			times, generations = append(times, s.Time), append(generations, s.Generation)
		}
	}
	kept := make([]bool, len(times))
	for _, r := range rules(c.Schedule) {
		r.mark(times, kept)
	}
	return slices.DeleteFunc(slices.Clone(c.Snapshots), func(s fsformat.Snapshot) bool {
		return c.Schedule.Total() > 0 && s.Scheduled() && !kept[slices.Index(generations, s.Generation)]
	})
}

// Claim records the start of an attempt. It returns false if no snapshot is due, or if the last attempt is too recent.
func Claim(c *fsformat.Catalog, now int64) bool {
	a := &c.Attempts
	if !Due(c, now) || a.Count > 0 && time.Duration(now-a.Began).Abs() < retryBackoff.Delay(int(a.Count-1)) {
		return false
	}
	a.Count, a.Began = a.Count+1, now
	return true
}

// Complete records that a scheduled snapshot has been named, and removes the expired snapshots.
func Complete(c *fsformat.Catalog, now int64) {
	c.Snapshots, c.Attempts = Kept(c), fsformat.Attempts{Since: now}
}

// Fail records why an attempt failed, unless another attempt has succeeded or the schedule has changed.
func Fail(c *fsformat.Catalog, why string) {
	if c.Attempts.Count > 0 {
		c.Attempts.Error = why[:min(len(why), maxError)]
	}
}

// Failing reports whether the schedule needs attention: a retry has not helped so far, or a snapshot is late.
func Failing(c *fsformat.Catalog, now int64) bool {
	a, earlier := c.Attempts, now-int64(Lateness)
	return Due(c, now) && (a.Count > 1 && a.Error != "" || a.Since < earlier && Due(c, earlier))
}
