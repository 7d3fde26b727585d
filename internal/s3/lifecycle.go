package s3

import (
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/lifecycle"
	"github.com/foci-store/foci/internal/s3/migrate"
)

// The records of a multipart upload are removed after expireAfter. By then its parts are unusable,
// because by default a part must be added to an object within 7 days of the start of its upload.
const (
	expireEvery = time.Hour
	expireAfter = 8 * 24 * time.Hour
)

// expire defines the job that applies the lifecycle rules. If this server wins the daily claim, expire also removes the records
// of abandoned uploads. Below feature level 4 there is no such job, and the winner applies the rules itself.
func (s *Server) expire() error {
	ctx := s.running
	if err := migrate.RefuseRestore(ctx, s.s); err != nil {
		return err
	}
	jobs := job.Store{Session: s.s}
	hasJob := jobs.Allows(job.Lifecycle)
	var jobErr error
	if hasJob {
		jobErr = s.defineLifecycleJob(ctx, jobs)
	}
	won, err := lifecycle.Claim(ctx, s.s, s.cfg.Now(), lifecycle.Interval)
	if won {
		err = s.uploads.Expire(ctx, s.cfg.Now().Add(-expireAfter))
	}
	if won && !hasJob {
		err = errors.Join(err, s.runRules(ctx, s.cfg.Now()))
	}
	return errors.Join(jobErr, err)
}

// resumeLifecycle defines the job for rules that a restore or an earlier release has stored.
func (s *Server) resumeLifecycle() error {
	jobs := job.Store{Session: s.s}
	if !jobs.Allows(job.Lifecycle) {
		return nil
	}
	if err := migrate.RefuseRestore(s.running, s.s); err != nil {
		return err
	}
	return s.defineLifecycleJob(s.running, jobs)
}

func (s *Server) defineLifecycleJob(ctx context.Context, jobs job.Store) error {
	hasRules, err := lifecycle.HasRules(ctx, s.s)
	if err != nil {
		return err
	}
	return jobs.SetLifecycle(ctx, hasRules)
}

// runRules applies the lifecycle rules of all buckets as of the given time. It saves no progress.
func (s *Server) runRules(ctx context.Context, now time.Time) error {
	run := lifecycle.Run{Catalog: s.catalog, Session: s.s, Log: s.cfg.Log, Now: now}
	return run.Continue(ctx)
}
