package client

import (
	"context"

	"github.com/foci-store/foci"
)

// Space is the capacity of the groups that store a bucket, in bytes of content. All buckets on
// those groups share it.
type Space struct {
	Total int64 `json:"total"`
	Free  int64 `json:"free"`
}

// FreeSpace estimates how much content the groups of a bucket can still store.
func (s *Session) FreeSpace(ctx context.Context, bucket string) (Space, error) {
	return Space{}, foci.Errorf(foci.NotReady, "no backend reported its free space")
}
