package api

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/job"
)

// statusWait limits each of the two rounds of requests, so that a frozen node delays the status only briefly.
const statusWait = 4 * time.Second

func getStatus(ctx context.Context, c *call) (any, error) {
	o, err := doctor.Observe(ctx, c.Client, doctor.Options{Wait: statusWait, Figures: true})
	if err != nil {
		return nil, err
	}
	d := o.Diagnose()
	c.hideNames(&d)
	s := o.Summarize(&d)
	for i := range s.Backups {
		s.Backups[i].Reason = c.shownReason(s.Backups[i].Reason)
	}
	return s, nil
}

const hiddenReason = "the reason can name objects, so only an administrator's token can read it"

// hideNames removes the names of objects from the findings of a read-only caller, who has no right to list objects.
func (c *call) hideNames(d *doctor.Diagnosis) {
	for _, all := range [][]doctor.Finding{d.Findings, d.Notes} {
		for i := range all {
			if c.ReadOnly && all[i].MayNameObjects {
				all[i].Why = hiddenReason
			}
		}
	}
}

// diagnosis holds the results of the checks of foci doctor.
type diagnosis struct {
	Findings []doctor.Finding `json:"findings"`
	Notes    []doctor.Finding `json:"notes"`
	Skipped  []doctor.Skipped `json:"skipped"`
}

func getFindings(ctx context.Context, c *call) (any, error) {
	o, err := doctor.Observe(ctx, c.Client, doctor.Options{Probe: true})
	if err != nil {
		return nil, err
	}
	d := o.Diagnose()
	c.hideNames(&d)
	return diagnosis{
		append([]doctor.Finding{}, d.Findings...), append([]doctor.Finding{}, d.Notes...), append([]doctor.Skipped{}, d.Skipped...),
	}, nil
}

// usage describes the contents of one bucket.
type usage struct {
	Bucket string `json:"bucket"`
	client.Usage
}

func listUsage(ctx context.Context, c *call) (any, error) {
	s := c.session()
	counted, err := s.Usages(ctx) // The counters omit empty buckets.
	if err != nil {
		return nil, err
	}
	var items []usage
	for b, err := range s.MatchingBuckets(ctx, []string{"*"}, c.after) {
		if err != nil {
			return nil, err
		}
		if !rights.IsReserved(b.Name) {
			items = append(items, usage{b.Name, counted[b.Name]})
		}
		if len(items) > c.limit {
			break
		}
	}
	return pageOf(items, c.limit, func(u usage) string { return u.Bucket }), nil
}

func getUsage(ctx context.Context, c *call) (any, error) {
	s, missing := c.session(), foci.Errorf(foci.NotFound, "there is no bucket %q", foci.Clip(c.name))
	if declare.CheckBucketName(c.name) != nil {
		return nil, missing
	}
	switch exists, err := s.BucketExists(ctx, c.name); {
	case err != nil:
		return nil, err
	case !exists:
		return nil, missing
	}
	u, err := s.Usage(ctx, c.name)
	return usage{c.name, u}, err
}

func getQuotaUsage(ctx context.Context, c *call) (any, error) {
	found, err := bucketlayout.PrefixUsages(ctx, c.session(), c.name)
	switch {
	case err != nil:
		return nil, err
	case len(found) == 0:
		return nil, foci.Errorf(foci.NotFound, "there is no quota %q", foci.Clip(c.name))
	}
	return found[0], nil
}

// jobStatus returns the status of the call's job. It fails with NotFound unless the job has one of the given kinds.
func (c *call) jobStatus(ctx context.Context, noun string, kinds ...job.Kind) (job.Status, error) {
	s, err := job.Store{Session: c.session()}.Status(ctx, c.name)
	if foci.KindOf(err) == foci.NotFound || err == nil && !slices.Contains(kinds, s.Kind) {
		err = foci.Errorf(foci.NotFound, "there is no %s %q", noun, foci.Clip(c.name))
	}
	return s, err
}

// shownReason hides the reason for a job's state from a read-only caller.
func (c *call) shownReason(reason string) string {
	if c.ReadOnly && reason != "" {
		return hiddenReason
	}
	return reason
}

// mirrorStatus is the state of a mirror.
type mirrorStatus struct {
	Name      string        `json:"name"`
	State     job.Health    `json:"state"`
	Reason    string        `json:"reason,omitempty"`
	Through   time.Time     `json:"through"`
	Lag       time.Duration `json:"lag_ns"`
	Pending   int           `json:"pending"`
	Failing   int           `json:"failing"`
	Comparing bool          `json:"comparing"`
}

func getMirrorStatus(ctx context.Context, c *call) (any, error) {
	s, err := c.jobStatus(ctx, "mirror", job.Mirror, job.FileSystemMirror)
	return mirrorStatus{s.Name, s.Health, c.shownReason(s.Reason), s.Through, s.Lag, s.Pending, s.Failing, s.Comparing != ""}, err
}

func getBackupStatus(ctx context.Context, c *call) (any, error) {
	s, err := c.jobStatus(ctx, "backup", job.Backup)
	if err != nil {
		return nil, err
	}
	r := backupplan.ReportOf(&s, time.Now())
	r.Reason = c.shownReason(r.Reason)
	return r, nil
}
