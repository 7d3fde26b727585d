package s3

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/catalog"
	"github.com/foci-store/foci/internal/s3/lifecycle"
	"github.com/foci-store/foci/internal/s3/upload"
)

// runRules applies the lifecycle rules of all buckets as of the given time.
func (s *Server) runRules(ctx context.Context, now time.Time) error {
	var errs []error
	for item, err := range s.s.List(ctx, upload.Reserved, client.ListOptions{Prefix: catalog.Lifecycle.Prefix}) {
		if err != nil {
			return errors.Join(append(errs, err)...)
		}
		bucket := strings.TrimPrefix(item.Key, catalog.Lifecycle.Prefix)
		if err := s.runBucketRules(ctx, bucket, now); err != nil {
			errs = append(errs, fmt.Errorf("lifecycle rules of bucket %s: %w", bucket, err))
		}
	}
	return errors.Join(errs...)
}

func (s *Server) runBucketRules(ctx context.Context, bucket string, now time.Time) error {
	b := lifecycle.Bucket{Name: bucket, Settings: s.catalog, Session: s.s, Now: now}
	rules, err := b.Settings.Rules(ctx, bucket)
	if err != nil {
		return err
	}
	if err := s.catalog.RequireMigrated(ctx, catalog.Scope{Bucket: bucket, Prefix: true}); err != nil {
		return err
	}
	for i, r := range rules {
		if r.Problem != nil {
			s.cfg.Log.Warn("a stored lifecycle rule is invalid and is narrowed or skipped; correct the configuration and upload it again",
				"bucket", bucket, "rule", i+1, "id", r.ID, "skipped", !r.Enabled, "err", r.Problem)
		}
	}
	return b.Run(ctx, rules)
}
