package lifecycle

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Interval is the time between two runs.
const Interval = job.LifecycleInterval

// maxFailed limits Progress.Failed. Further failures wait for the next run.
const maxFailed = 32

// Position is a point in a run. A run visits the buckets in the order of their names. A step is one action of one rule.
type Position struct {
	Bucket string `json:"bucket"`
	// Rules is a digest of the rules to which Step and After refer. It is empty if the bucket's first step has not begun.
	Rules string `json:"rules,omitempty"`
	Step  int    `json:"step,omitempty"`
	// After is the last key for which the step is complete.
	After string `json:"after,omitempty"`
}

// Progress is the stored state of a run. The zero value begins a new run.
type Progress struct {
	Began time.Time `json:"began,omitzero"`
	// Next is where the run continues. It does not apply if the Listed field is set, which means that the run has
	// passed the last bucket.
	Next   Position `json:"next,omitzero"`
	Listed bool     `json:"listed,omitempty"`
	// Failed lists the steps that have failed, each with the position at which to try again.
	Failed []Position `json:"failed,omitempty"`
}

// Bucket returns the bucket on which the run is working.
func (p *Progress) Bucket() string {
	if p.Listed && len(p.Failed) > 0 {
		return p.Failed[0].Bucket
	}
	return p.Next.Bucket
}

// Catalog gives a run the settings of all buckets.
type Catalog interface {
	Settings
	// RequireBucketMigrated fails if a bucket still has versions in the format of an earlier release.
	RequireBucketMigrated(ctx context.Context, bucket string) error
}

// Run applies the rules of all buckets once.
type Run struct {
	Catalog Catalog
	Session *client.Session
	Log     *slog.Logger
	// Now is the time at which the rules are evaluated.
	Now time.Time
	Progress
	// Checkpoint is called each time that Progress has advanced, which can be for every key. An error interrupts the run.
	// Checkpoint may be nil.
	Checkpoint func() error

	interrupted error // interrupted is the error of Checkpoint.
}

// HasRules reports whether any bucket has a lifecycle configuration.
func HasRules(ctx context.Context, s *client.Session) (bool, error) {
	for _, err := range s.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.Lifecycle, Limit: 1}) {
		return err == nil, err
	}
	return false, nil
}

// Continue resumes the run at its Progress, and finishes the run. A step that fails does not stop the other steps.
// Continue returns the errors of all such steps, and a later call repeats only those steps. The run starts again from
// the beginning once it is older than [Interval], so that a persistent failure cannot suspend all other rules.
func (r *Run) Continue(ctx context.Context) error {
	if r.Began.IsZero() || r.Listed && r.Now.Sub(r.Began).Abs() >= Interval {
		r.Progress = Progress{Began: r.Now}
	}
	r.interrupted = nil
	if r.Listed {
		return r.repeatFailed(ctx)
	}
	earlier := len(r.Failed)
	var errs []error
	for item, err := range r.Session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.Lifecycle}) {
		if err != nil {
			return errors.Join(append(errs, err)...)
		}
		bucket := strings.TrimPrefix(item.Key, reserved.Lifecycle)
		if bucket < r.Next.Bucket {
			continue
		}
		if bucket > r.Next.Bucket {
			r.Next = Position{Bucket: bucket}
		}
		errs = append(errs, r.runBucket(ctx, &r.Next, true))
		if err := r.checkpoint(ctx); err != nil {
			return err
		}
	}
	r.Next, r.Listed = Position{}, true
	if err := errors.Join(errs...); err != nil || earlier == 0 {
		return err
	}
	return r.repeatFailed(ctx)
}

// repeatFailed tries each failed step once more.
func (r *Run) repeatFailed(ctx context.Context) error {
	var errs []error
	for range len(r.Failed) {
		at := r.Failed[0] // The step stays in the list while it runs, so that an interrupted run does not lose the step.
		errs = append(errs, r.runBucket(ctx, &at, at.Rules == ""))
		if err := r.interruption(ctx); err != nil {
			return err
		}
		r.Failed = r.Failed[1:]
	}
	return errors.Join(errs...)
}

// runBucket runs the step at a position, and the bucket's later steps if toEnd is set. It advances the position. If the
// bucket's rules have changed since the position was saved, runBucket runs all steps.
func (r *Run) runBucket(ctx context.Context, at *Position, toEnd bool) error {
	rules, err := r.Catalog.Rules(ctx, at.Bucket)
	if err == nil {
		err = r.Catalog.RequireBucketMigrated(ctx, at.Bucket)
	}
	if err != nil && toEnd {
		return r.fail(ctx, Position{Bucket: at.Bucket}, err)
	} else if err != nil {
		return r.fail(ctx, *at, err)
	}
	if digest := digestOf(rules); at.Rules != digest || at.Step < 0 {
		*at, toEnd = Position{Bucket: at.Bucket, Rules: digest}, true
		r.warnOfInvalid(at.Bucket, rules)
	}
	var errs []error
	for at.Step < len(rules)*len(actions) {
		if err := r.runStep(ctx, at, &rules[at.Step/len(actions)]); err != nil {
			errs = append(errs, r.fail(ctx, *at, err))
		}
		if r.interruption(ctx) != nil || !toEnd {
			break
		}
		at.Step, at.After = at.Step+1, ""
	}
	return errors.Join(errs...)
}

func (r *Run) runStep(ctx context.Context, at *Position, of *s3xml.LifecycleRule) error {
	if !of.Enabled {
		return nil
	}
	b := &Bucket{Name: at.Bucket, Settings: r.Catalog, Session: r.Session, Now: r.Now}
	err := actions[at.Step%len(actions)](b, ctx, rule{of, r.Now}, cursor{after: at.After, reached: func(key string) error {
		at.After = key
		return r.checkpoint(ctx)
	}})
	if errors.Is(err, errWithdrawn) {
		return nil
	}
	return err
}

// fail records a failed step, unless the step was only interrupted. It adds the bucket's name to the error.
func (r *Run) fail(ctx context.Context, at Position, err error) error {
	limit := maxFailed
	if r.Listed {
		limit++ // The first entry is the step that is being repeated.
	}
	if r.interruption(ctx) == nil && len(r.Failed) < limit {
		r.Failed = append(r.Failed, at)
	}
	return fmt.Errorf("lifecycle rules of bucket %s: %w", at.Bucket, err)
}

func (r *Run) checkpoint(ctx context.Context) error {
	if r.interruption(ctx) == nil && r.Checkpoint != nil {
		r.interrupted = r.Checkpoint()
	}
	return r.interruption(ctx)
}

// interruption returns the reason for which the run must stop, or nil.
func (r *Run) interruption(ctx context.Context) error {
	if r.interrupted != nil {
		return r.interrupted
	}
	return ctx.Err()
}

func (r *Run) warnOfInvalid(bucket string, rules []s3xml.LifecycleRule) {
	for i := range rules {
		if rule := &rules[i]; rule.Problem != nil {
			r.Log.Warn("a stored lifecycle rule is invalid and is narrowed or skipped; correct the configuration and upload it again",
				"bucket", bucket, "rule", i+1, "id", rule.ID, "skipped", !rule.Enabled, "err", rule.Problem)
		}
	}
}

// digestOf identifies a list of rules. If another release encodes the rules differently, the only effect is that the
// bucket's steps are repeated.
func digestOf(rules []s3xml.LifecycleRule) string {
	text, _ := json.Marshal(rules) // A rule has only values that JSON can encode.
	sum := sha256.Sum256(text)
	return fmt.Sprintf("%x", sum[:12])
}
