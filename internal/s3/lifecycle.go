package s3

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/lifecycle"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/upload"
)

// runRules applies the lifecycle rules of all buckets as of the given time.
func (s *Server) runRules(ctx context.Context, now time.Time) error {
	var errs []error
	for item, err := range s.s.List(ctx, upload.Reserved, client.ListOptions{Prefix: lifecycleDocument.kind}) {
		if err != nil {
			return errors.Join(append(errs, err)...)
		}
		bucket := strings.TrimPrefix(item.Key, lifecycleDocument.kind)
		if err := s.runBucketRules(ctx, bucket, now); err != nil {
			errs = append(errs, fmt.Errorf("lifecycle rules of bucket %s: %w", bucket, err))
		}
	}
	return errors.Join(errs...)
}

func (s *Server) runBucketRules(ctx context.Context, bucket string, now time.Time) error {
	b := lifecycle.Bucket{Name: bucket, Settings: lifecycleSettings{s}, Session: s.s, Now: now}
	rules, err := b.Settings.Rules(ctx, bucket)
	if err != nil {
		return err
	}
	if err := s.requireMigrated(ctx, versionScope{bucket: bucket, prefix: true}); err != nil {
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

// lifecycleSettings implements [lifecycle.Settings] with the server's cache of settings.
type lifecycleSettings struct{ server *Server }

// Rules implements [lifecycle.Settings].
func (l lifecycleSettings) Rules(ctx context.Context, bucket string) ([]s3xml.LifecycleRule, error) {
	v, err := l.server.setting(ctx, lifecycleDocument, bucket)
	rules, _ := v.([]s3xml.LifecycleRule)
	return rules, err
}
