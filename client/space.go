package client

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/bucketusage"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// Space is the capacity of the groups that store a bucket, in bytes of content after compression. All
// buckets on those groups share it.
type Space struct {
	Total int64 `json:"total"`
	Free  int64 `json:"free"`
	// Pending is the space that the nodes are about to free by compaction and by turning full copies into shards. It is
	// not included in Free. It is zero unless the bucket has erasure coding.
	Pending int64 `json:"pending,omitempty"`
}

// FreeSpace estimates how much more content a bucket can take before the first of its disks is full.
// Space.Free excludes the disks' reserves and the space that compaction has not freed yet. It ignores
// the bucket's quota, and the backends that do not respond. FreeSpace sends one small request to each
// backend of the bucket's groups, and needs the right to read or to write the bucket. For a bucket with
// erasure coding, it assumes that new content has the same proportion of small objects as the existing content.
//
// Kinds of errors: Invalid, Denied, NoQuorum, Canceled.
func (s *Session) FreeSpace(ctx context.Context, bucket string) (Space, error) {
	if err := foci.ValidateBucket(bucket); err != nil {
		return Space{}, err
	}
	deadline := s.deadline(ctx)
	for {
		l := s.client.layout.Load()
		space, err := bucketusage.Measure(ctx, l, bucket, s.usageCall(deadline))
		if epoch := peer.StaleEpoch(err); epoch > l.Epoch {
			if err = s.client.peer.AwaitLayout(ctx, epoch, deadline); err == nil {
				continue
			}
		}
		if err = orCanceled(ctx, err); err != nil {
			return Space{}, &foci.Error{Kind: foci.KindOf(err), Op: "free space", Where: "of bucket " + bucket, Msg: err.Error(), Err: foci.Cause(err)}
		}
		return Space(space), nil
	}
}
