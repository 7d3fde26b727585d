package client

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/reserved"
)

// requireBucket fails with NotFound unless the bucket exists.
func (s *Session) requireBucket(ctx context.Context, name string) error {
	if s.client.HasBucket(name) {
		return nil
	}
	if _, err := s.Stat(ctx, reserved.Name(reserved.Marker, name)); foci.KindOf(err) != foci.NotFound {
		return err
	}
	for _, list := range [][2]string{{name, ""}, {reserved.Bucket, reserved.Versions + name + "/"}} {
		if page, err := s.ListPage(ctx, list[0], ListOptions{Prefix: list[1], Limit: 1}); err != nil || len(page.Items) > 0 {
			return err
		}
	}
	return &foci.Error{Kind: foci.NotFound, Where: "bucket " + name, Msg: "there is no such bucket", Fix: "run foci bucket ls to list the buckets"}
}
