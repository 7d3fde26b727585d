package doctor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/transport/auth"
)

// DeclareGone ends a trial.
const DeclareGone remedy.Command = "foci confirm-restore --original-gone"

// Trial describes a restored cluster whose original may still run.
type Trial struct {
	PausedJobs []string `json:"paused_jobs"`
	// FirstExpiry and LastExpiry bound the expiry of the old credentials that were in use and have the default lifetime.
	// Both are zero unless the cluster accepts the old credentials.
	FirstExpiry time.Time `json:"first_expiry,omitzero"`
	LastExpiry  time.Time `json:"last_expiry,omitzero"`
}

// DescribeTrial combines the record of a trial with the cluster's jobs.
func DescribeTrial(record *job.Trial, jobs []job.Job) *Trial {
	t := &Trial{PausedJobs: []string{}}
	for _, j := range jobs {
		if j.Restored {
			t.PausedJobs = append(t.PausedJobs, j.Name)
		}
	}
	if record.OldCredentials {
		// The original renews a credential that is in use after two thirds of its lifetime, so the credential had at least
		// a third left at the time of the backup.
		t.FirstExpiry, t.LastExpiry = record.Saved.Add(auth.MaxLifetime/3).UTC(), record.Restored.Add(auth.MaxLifetime).UTC()
	}
	return t
}

// maxNamedJobs limits the jobs that a text names. Each job also has a finding of its own.
const maxNamedJobs = 10

// JobsText names the paused jobs. It is empty if there are none.
func (t *Trial) JobsText() string {
	names := t.PausedJobs
	if more := len(names) - maxNamedJobs; more > 0 {
		names = append(slices.Clone(names[:maxNamedJobs]), fmt.Sprintf("and %d more", more))
	}
	return display.Text(strings.Join(names, ", "))
}

// ExpiryText says when the old credentials expire. It is empty if the cluster accepts none.
func (t *Trial) ExpiryText() string {
	if t.LastExpiry.IsZero() {
		return ""
	}
	return fmt.Sprintf("between %s and %s", t.FirstExpiry.Format(time.DateOnly), t.LastExpiry.Format(time.DateOnly))
}

// Finding returns the finding that lasts until the trial ends.
func (t *Trial) Finding() Finding {
	problem := "nobody has declared that the original cluster is gone"
	if jobs := t.JobsText(); jobs != "" {
		problem += "; these jobs stay paused: " + jobs
	}
	if expiry := t.ExpiryText(); expiry != "" {
		problem += "; the old credentials are not renewed, and with the default lifetime expire " + expiry
	}
	return New(RestoreTrial, cluster, problem, do("once the original cluster is gone for good, run %v", DeclareGone))
}
