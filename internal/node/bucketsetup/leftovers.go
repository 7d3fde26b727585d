package bucketsetup

import (
	"cmp"
	"context"
	"log/slog"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

// maxFormer limits how many objects ForgetFormer removes. Few are expected, because each such object was being written
// at the moment when the node lost contact with the other nodes.
const maxFormer = 1 << 16

// ForgetFormer removes a backend's leftover objects from buckets that were created while the backend
// was out of contact. A bucket is created only if enough replicas hold none of its objects, so the
// writes of those objects were never acknowledged. If the objects stayed, they would differ from the
// other replicas forever, and would reappear despite later deletes if the bucket returned to its
// former groups.
//
// Call ForgetFormer after the backend has adopted the new layout, and before any request uses that layout. The previous
// and next arguments are the node's old and new layouts, and previousEpoch is the backend's epoch before it adopted
// next.
//
// Nothing is removed if there is no previous layout or the backend is being filled, because the
// backend may then hold newer objects. Nothing is removed after a keeper recovery either, because the
// backend may hold writes that were acknowledged under a layout that the recovery discarded.
func ForgetFormer(ctx context.Context, log *slog.Logger, b *store.Backend, previous, next *layout.Snapshot, previousEpoch foci.Epoch) {
	filling := previous != nil && (previous.MoveTo(b.ID()) != nil || next.MoveTo(b.ID()) != nil) // a backend that is being filled may have newer objects
	if previous == nil || filling || len(next.Ended) > 0 {
		return
	}
	var ranges []ring.TokenRange
	for name, bucket := range next.Buckets {
		if bucket.Since > max(previousEpoch, previous.Epoch) {
			ranges = append(ranges, keysOf(b, name, maxFormer-len(ranges))...)
		}
	}
	if len(ranges) == 0 {
		return
	}
	slices.SortFunc(ranges, func(a, b ring.TokenRange) int { return cmp.Compare(a.First, b.First) })
	n, err := b.Ranges().Forget(ctx, slices.Compact(ranges), next.Epoch, func(int) {})
	log.Info("dropped objects that were never acknowledged: their buckets have since been created", "backend", b.ID().Short(), "objects", n, "err", err)
}

// keysOf returns a single-token range for each object that a backend holds in a bucket. It returns at
// most maxObjects ranges.
func keysOf(b *store.Backend, bucket string, maxObjects int) (ranges []ring.TokenRange) {
	q := wire.List{Bucket: bucket}
	for len(ranges) < maxObjects {
		page, err := b.List(&q)
		if err != nil || len(page.Keys) == 0 {
			break
		}
		for i := range page.Keys {
			p := foci.ObjectID(foci.Name{Bucket: bucket, Key: page.Keys[i].Key}).Prefix()
			ranges = append(ranges, ring.TokenRange{First: p, Last: p})
		}
		if q.After = cmp.Or(page.Until, page.Keys[len(page.Keys)-1].Key); !page.More {
			break
		}
	}
	return ranges[:min(len(ranges), max(maxObjects, 0))]
}
