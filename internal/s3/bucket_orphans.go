package s3

import (
	"context"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// tidyInterval is the pause before each attempt of tidySettingsOnce.
const tidyInterval = 10 * time.Second

// tidySettingsOnce runs tidySettings until it succeeds, and returns when the server stops.
func (s *Server) tidySettingsOnce() {
	done := false
	s.every(tidyInterval, "cannot check for S3 settings that removed buckets left behind; will retry", func() (err error) {
		if !done {
			err = s.tidySettings(s.running)
			done = err == nil
		}
		return err
	})
}

// tidySettings handles the settings that release 0.3.0 stored for buckets without a marker. If the
// bucket exists, it gets a marker, so that it keeps its settings when it becomes empty. Otherwise the
// setting is removed, so that a bucket which an object creates later does not inherit the setting.
func (s *Server) tidySettings(ctx context.Context) error {
	for _, prefix := range reserved.Settings {
		for item, err := range s.s.List(ctx, reserved.Bucket, client.ListOptions{Prefix: prefix}) {
			if err == nil {
				err = s.tidySetting(ctx, prefix, strings.TrimPrefix(item.Key, prefix), item.Version)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// tidySetting handles one version of a setting. The version was read before the check that the bucket
// does not exist, so it cannot belong to a new bucket.
func (s *Server) tidySetting(ctx context.Context, prefix, bucket string, v foci.Version) error {
	if _, err := s.s.Stat(ctx, bucketRecord(bucket)); foci.KindOf(err) != foci.NotFound {
		return err
	}
	found, err := s.s.BucketExists(ctx, bucket)
	switch {
	case err != nil:
	case found:
		_, err = s.s.Put(ctx, bucketRecord(bucket), strings.NewReader(""), 0, client.PutOptions{IfAbsent: true})
	default:
		_, err = s.s.RemoveIf(ctx, reserved.Name(prefix, bucket), client.Condition{IfVersion: v})
		s.settings.Forget(prefix + bucket)
	}
	if foci.KindOf(err) == foci.PreconditionFailed { // another server or client was first
		return nil
	}
	return err
}
