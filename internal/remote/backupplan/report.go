package backupplan

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/remote/job"
)

// State summarizes a schedule in one word.
type State string

// The values of [State]. A schedule has the first state that applies.
const (
	Gone       State = "vanished"   // The latest run has not found the repository.
	Late       State = "late"       // No backup has finished for too long, whatever the reason.
	Incomplete State = "incomplete" // The newest backup lacks data.
	Damaged    State = "damaged"    // Kept backups are damaged or have vanished, and no operator has acted.
	Failing    State = "failing"    // The job is stuck, or its last run has failed or could not verify or clean up the repository.
	Unlocked   State = "unlocked"   // The files of the newest backup are not locked for the bucket's default retention.
	Unsafe     State = "unsafe"     // The repository would be lost in a reboot, or together with a data disk.
	Paused     State = "paused"
	Pending    State = "pending" // The first backup has not finished, and is not late.
	OK         State = "ok"
)

// ProblemStates lists the states that need attention, in the order of their precedence.
var ProblemStates = []State{Gone, Late, Incomplete, Damaged, Failing, Unlocked, Unsafe}

// IsProblem reports whether a schedule in this state needs attention.
func (s State) IsProblem() bool { return s != OK && s != Pending && s != Paused }

const (
	// minGrace is the shortest time by which a backup may exceed its interval. It covers a takeover by another node.
	minGrace = time.Minute
	// maxSkew is how far a backup's time may be in the future. A later time would hide that backups have stopped.
	maxSkew = 15 * time.Minute
	// damageReported is how long damage is reported if the memo has no inventory. The report must expire, because an
	// operator cannot acknowledge such damage.
	damageReported = 7 * 24 * time.Hour
)

// LateAfter returns the age at which the newest backup counts as late.
func LateAfter(interval time.Duration) time.Duration {
	return max(interval+max(interval/2, minGrace), interval) // The outer max guards against an overflow.
}

// Report is the condition of a schedule, or of a series of manual backups, at one time. The JSON form is the output of the command line.
type Report struct {
	Name string `json:"name"`
	// Manual reports that foci backups create makes the backups. Interval is then derived from the times of the past
	// runs, or is zero if the runs are irregular.
	Manual bool `json:"manual,omitempty"`
	// Encryption is "encrypted" or "plain". It is empty until a run has opened the repository.
	Encryption string `json:"encryption,omitempty"`
	Spec
	Interval time.Duration `json:"interval_ns"`
	State    State         `json:"state"`
	// Reason explains every State except OK. It can quote a response of the destination.
	Reason string `json:"reason,omitempty"`
	// Backup is the ID of the newest backup, which may be incomplete.
	Backup string `json:"backup,omitempty"`
	// Last is when the newest complete backup began, or zero. Age is the time since then, or since the schedule began.
	Last time.Time     `json:"last,omitzero"`
	Age  time.Duration `json:"age_ns"`
	// LockedUntil is when the first object lock on a file of the newest backup ends, or zero. LockMode is [Lock.Mode].
	LockedUntil time.Time `json:"locked_until,omitzero"`
	LockMode    string    `json:"lock_mode,omitempty"`
	// MayNotDelete reports that the store refuses deletions, so that no backup expires.
	MayNotDelete bool `json:"may_not_delete,omitempty"`
	// Problems holds the reason for each state that applies and needs attention.
	Problems map[State]string `json:"-"`

	now time.Time
}

// Reports returns a report for each backup schedule among the jobs.
func Reports(all []job.Status, now time.Time) (reports []Report) {
	for i := range all {
		if all[i].Kind == job.Backup {
			reports = append(reports, ReportOf(&all[i], now))
		}
	}
	return reports
}

// ReportOf returns the report of a job of the kind [job.Backup].
func ReportOf(s *job.Status, now time.Time) Report {
	spec, _ := SpecOf(&s.Job) // Invalid settings make each run fail, and appear in the job's status.
	m := MemoOf(&s.Job, s.State.Memo)
	r := Report{
		Name: s.Name, Spec: spec, Interval: s.Job.Interval, Encryption: m.Kind, Backup: m.Backup, Problems: problems(s, &m, now),
		Last: m.Complete, Age: max(now.Sub(cmp.Or(m.Complete, s.Job.Start.Time)), 0),
	}
	r.setProtection(&m, now)
	switch {
	case r.chooseProblem():
	case s.Health == job.Paused:
		r.State, r.Reason = Paused, s.Reason
	case m.Backup == "":
		r.State, r.Reason = Pending, join("the first backup has not finished", s.Reason)
	}
	return r
}

// chooseProblem sets the state to the first problem or to OK, and reports whether there is a problem.
func (r *Report) chooseProblem() bool {
	r.State = OK
	if i := slices.IndexFunc(ProblemStates, func(s State) bool { return r.Problems[s] != "" }); i >= 0 {
		r.State, r.Reason = ProblemStates[i], r.Problems[ProblemStates[i]]
	}
	return r.State != OK
}

// IsPlain reports whether the repository is known to lack encryption.
func (r *Report) IsPlain() bool { return r.Encryption == "plain" }

// Place returns the repository, and the machine of a directory.
func (r *Report) Place() string { return strings.TrimSuffix(r.Repository+" on "+r.Machine, " on ") }

func problems(s *job.Status, m *Memo, now time.Time) map[State]string {
	failure := ""
	if s.Health == job.Stuck || s.Health == job.Failing { // The runner retries soon, but the last backup has failed.
		failure = s.Reason
	}
	all := m.problems(failure, now)
	cause := cmp.Or(s.Reason, s.Activity)
	switch age := now.Sub(cmp.Or(m.Began, s.Job.Start.Time)); {
	case age < -maxSkew:
		all[Late] = join("the schedule's newest backup or its start is dated in the future, so a clock is or was wrong", cause)
	case age <= LateAfter(s.Job.Interval):
	case m.Backup == "":
		all[Late] = join("no backup has finished for "+display.Duration(age), cause)
	default:
		all[Late] = join("the newest backup is "+display.Duration(age)+" old", cause)
	}
	return all
}

// problems returns all problems except [Late]. The argument failure says why the runs make no backup, or is empty.
func (m *Memo) problems(failure string, now time.Time) map[State]string {
	all := map[State]string{}
	if m.Omitted != "" {
		all[Incomplete] = "the newest backup is incomplete: " + m.Omitted
	}
	if losses := m.Inventory.Losses(); losses != "" {
		all[Damaged] = losses
	} else if m.Inventory == nil && m.Damaged > 0 && now.Sub(m.DamageFound) < damageReported {
		all[Damaged] = "a verification has found damage in " + display.Plural(m.Damaged, "backup")
	}
	if m.Unlocked != "" {
		all[Unlocked] = m.Unlocked
	}
	if m.Unsafe != "" {
		all[Unsafe] = m.Unsafe
	}
	if m.Vanished {
		all[Gone] = "the repository is no longer at its location, so no backup can be made: check that its disk is mounted, or that its store has the files"
	} else if reason := cmp.Or(failure, m.Error); reason != "" {
		all[Failing] = reason
	}
	return all
}

func join(text, cause string) string { return strings.TrimSuffix(text+": "+cause, ": ") }

// RequireComplete fails if the newest backup of a schedule lacks data. It returns nil for any other job.
func RequireComplete(s *job.Status) error {
	m := ParseMemo(s.State.Memo)
	if s.Kind != job.Backup || m.Omitted == "" {
		return nil
	}
	return &foci.Error{
		Kind: foci.PreconditionFailed, Where: "backup " + m.Backup, Msg: "the backup is incomplete: " + display.Text(m.Omitted),
		Fix: "remove the cause, or select the other buckets", Command: "foci backups schedule set --bucket",
	}
}
