// Package backupplan defines the stored settings and results of a backup schedule, and decides whether a schedule needs
// attention. A schedule is a job of the kind [job.Backup], which package jobs/backups runs. [Known] lists the
// repositories of the schedules and of the manual backups, and holds the results of the manual backups.
//
// A [Report] is computed from the job's saved state and the reader's clock, so a backup becomes late even if no node runs
// the job. The package has no state, goroutines or locks.
package backupplan

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/schedule"
	"github.com/foci-store/foci/internal/remote/job"
)

// Defaults and limits of a [Spec].
const (
	// VerifyPeriod is the time in which a schedule verifies its whole repository, unless Spec.VerifyRuns is set.
	VerifyPeriod = 30 * 24 * time.Hour
	// DefaultParallel is lower than the default of foci backups create, because the node needs its memory for serving.
	DefaultParallel = 2
	MaxParallel     = 64
	// MaxKept limits the sum of a retention's counts, because a run holds all manifests in memory.
	MaxKept = 500
)

// DefaultRetention applies to a new schedule that names no retention.
var DefaultRetention = schedule.Retention{Daily: 7, Weekly: 4}

// Spec is the Job.Spec of a schedule. The interval is Job.Interval.
type Spec struct {
	// Repository is an absolute path or has the form dest://DESTINATION/BUCKET[/PREFIX], and never changes.
	Repository string `json:"repository"`
	// Machine is the node on which Repository is a directory. It is empty for an S3 store.
	Machine string `json:"machine,omitempty"`
	// Plain asks for a repository without encryption, and never changes.
	Plain bool `json:"plain,omitempty"`
	// Buckets selects buckets and file systems. If it is empty, the backups cover the whole cluster.
	Buckets []string           `json:"buckets,omitempty"`
	Keep    schedule.Retention `json:"keep"`
	// At is the time of day at which the runs begin, such as 03:00+01:00, or is empty.
	At string `json:"at,omitempty"`
	// VerifyRuns is the number of runs that together verify the whole repository. Zero selects the number of runs in
	// [VerifyPeriod].
	VerifyRuns int `json:"verify_runs,omitempty"`
	// Parallel is the number of parts that a run processes concurrently. Zero selects [DefaultParallel].
	Parallel int `json:"parallel,omitempty"`
}

// SpecOf returns the settings of a schedule. It refuses unknown settings, because ignoring a retention rule from a
// later release would remove backups that the rule keeps.
func SpecOf(j *job.Job) (Spec, error) {
	var s Spec
	if j.Kind != job.Backup {
		return s, &foci.Error{Kind: foci.Invalid, Where: "job " + j.Name, Msg: "the job is not a backup schedule", Fix: "list the schedules", Command: "foci backups schedule ls"}
	}
	d := json.NewDecoder(bytes.NewReader(j.Spec))
	d.DisallowUnknownFields()
	if err := d.Decode(&s); err != nil {
		return s, &foci.Error{Kind: foci.Invalid, Where: "job " + j.Name, Msg: "the schedule's settings cannot be read", Err: err, Fix: "use a later release, or remove the schedule and add it again"}
	}
	return s, s.Validate()
}

// Validate checks the numbers of the settings.
func (s *Spec) Validate() error {
	counts, total := s.Keep.Counts(), 0
	for _, n := range counts {
		total += min(n, MaxKept+1)
	}
	switch {
	case slices.Min(counts[:]) < 0 || total < 1 || total > MaxKept:
		return foci.Errorf(foci.Invalid, "the retention %q is not valid: want counts that are not negative, with a sum of 1 to %d", s.Keep, MaxKept)
	case s.VerifyRuns < 0:
		return foci.Errorf(foci.Invalid, "the repository cannot be verified in %d runs: want at least 1, or 0 for the default", s.VerifyRuns)
	case s.Parallel < 0 || s.Parallel > MaxParallel:
		return foci.Errorf(foci.Invalid, "a run cannot process %d parts concurrently: want 1 to %d", s.Parallel, MaxParallel)
	}
	return nil
}

// Runs returns the number of runs that together verify the whole repository.
func (s *Spec) Runs(interval time.Duration) int {
	if s.VerifyRuns > 0 {
		return s.VerifyRuns
	}
	return max(int(VerifyPeriod/max(interval, time.Second)), 1)
}

// Owner returns the text that marks the backups of a schedule. A schedule that is resumed after a restore gets a new
// text, so a restored cluster never removes the backups that the original cluster made.
func Owner(j *job.Job) string { return fmt.Sprintf("%s-%x", j.ID, j.Start.Time.UnixNano()) }

// Memo is the State.Memo of a schedule.
type Memo struct {
	// Kind is [Repository.Kind]. It is empty until a run has opened the repository.
	Kind string `json:"kind,omitempty"`
	// Vanished reports that the latest run has not found the repository.
	Vanished bool `json:"vanished,omitempty"`
	// Unsafe says why the repository's storage cannot protect the cluster's data, or is empty.
	Unsafe string `json:"unsafe,omitempty"`

	// Backup is the ID of the newest backup that has finished, and Began is the time at which that backup began.
	Backup string    `json:"backup,omitempty"`
	Began  time.Time `json:"began,omitzero"`
	// Omitted describes the data that the newest backup lacks. It is empty for a complete backup.
	Omitted string `json:"omitted,omitempty"`
	// Complete is the time at which the newest complete backup began.
	Complete time.Time `json:"complete,omitzero"`

	// Position is where the next share of the verification begins.
	Position uint64 `json:"position,omitempty"`
	// Unverified reports that no verification has finished since the newest backup. No backup expires meanwhile.
	Unverified bool `json:"unverified,omitempty"`
	// Damaged counts the schedule's damaged backups. DamageFound is when a run last found more damage, a missing backup
	// or damage in the newest backup.
	Damaged     int       `json:"damaged,omitempty"`
	DamageFound time.Time `json:"damage_found,omitzero"`
	// Inventory is nil if the schedule has not run since release 0.6.0.
	Inventory Inventory `json:"inventory,omitempty"`
	// Error says why the last run could not verify the repository or remove the expired backups.
	Error string `json:"error,omitempty"`

	// Lock describes the object locks of the newest backup, or of an earlier backup if a run was interrupted.
	Lock Lock `json:"lock,omitzero"`
	// Unlocked says why the last run could not extend those locks.
	Unlocked string `json:"unlocked,omitempty"`
	// MayNotDelete reports that the store has refused a deletion in the last run that made a backup.
	MayNotDelete bool `json:"may_not_delete,omitempty"`
}

// MemoOf is like [ParseMemo], and applies the job's acknowledgment. An acknowledgment identifies its loss by the exact
// time at which the loss was found. It therefore never covers a later loss, even if the clocks are wrong.
func MemoOf(j *job.Job, text json.RawMessage) Memo {
	m := ParseMemo(text)
	if m.DamageFound.Equal(j.Acknowledged) {
		m.Inventory.Acknowledge()
	}
	return m
}

// ParseMemo decodes a memo. If the memo is unreadable, the result describes a schedule without backups.
func ParseMemo(text json.RawMessage) (m Memo) {
	if json.Unmarshal(text, &m) != nil {
		return Memo{}
	}
	return m
}
