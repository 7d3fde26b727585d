package s3

import (
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci/internal/buckets/lifecycle"
	"github.com/foci-store/foci/internal/buckets/restoring"
	"github.com/foci-store/foci/internal/remote/job"
)

// The records of a multipart upload are removed after expireAfter. By then its parts are unusable,
// because by default a part must be added to an object within 7 days of the start of its upload.
const (
	expireEvery = time.Hour
	expireAfter = 8 * 24 * time.Hour
)

// expire defines the job that applies the lifecycle rules. If this server is the one that claims the daily run, expire
// also removes the records of abandoned uploads.
func (s *Server) expire() error {
	ctx := s.running
	if err := restoring.Refuse(ctx, s.s); err != nil {
		return err
	}
	jobErr := s.defineLifecycleJob(ctx)
	won, err := lifecycle.Claim(ctx, s.s, s.cfg.Now(), lifecycle.Interval)
	if won {
		err = s.uploads.Expire(ctx, s.cfg.Now().Add(-expireAfter))
	}
	return errors.Join(jobErr, err)
}

// resumeLifecycle defines the job for rules that a restore or an earlier release has stored.
func (s *Server) resumeLifecycle() error {
	if err := restoring.Refuse(s.running, s.s); err != nil {
		return err
	}
	return s.defineLifecycleJob(s.running)
}

func (s *Server) defineLifecycleJob(ctx context.Context) error {
	hasRules, err := lifecycle.HasRules(ctx, s.s)
	if err != nil {
		return err
	}
	return job.Store{Session: s.s}.SetLifecycle(ctx, hasRules)
}
