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

// maxFormer bounds the objects that ForgetFormer removes. There are few: each was being written
// when the node was lost to the others.
const maxFormer = 1 << 16

// ForgetFormer removes what a backend has of buckets that got their groups while it had no part
// in that: enough others had nothing, so it was never acknowledged. Left there, it would differ from
// other replicas for ever, and come back above later removes if the bucket got its former groups again.
//
// The backend has adopted the layout now, and nothing works by it yet. Until then it was sealed
// by the epoch sealed, and the node worked by the layout was; nil: it is not known what the
// backend may have of newer ones, and nothing is removed. Neither is after a recovery of the
// keepers: the backend may have what was acknowledged by a layout that they have forgotten.
func ForgetFormer(ctx context.Context, log *slog.Logger, b *store.Backend, was, now *layout.Snapshot, sealed foci.Epoch) {
	pulls := was != nil && (was.MoveTo(b.ID()) != nil || now.MoveTo(b.ID()) != nil) // it may have newer objects
	if was == nil || pulls || len(now.Ended) > 0 {
		return
	}
	var arcs []ring.Arc
	for name, is := range now.Buckets {
		if is.Since > max(sealed, was.Epoch) {
			arcs = append(arcs, keysOf(b, name, maxFormer-len(arcs))...)
		}
	}
	if len(arcs) == 0 {
		return
	}
	slices.SortFunc(arcs, func(a, b ring.Arc) int { return cmp.Compare(a.First, b.First) })
	n, err := b.Forget(ctx, slices.Compact(arcs), now.Epoch, func(int) {})
	log.Info("objects were forgotten that were never acknowledged: their buckets have been created since", "backend", b.ID().Short(), "objects", n, "err", err)
}

// keysOf returns the places of a bucket's objects in a backend, at most so many.
func keysOf(b *store.Backend, bucket string, most int) (arcs []ring.Arc) {
	q := wire.List{Bucket: bucket}
	for len(arcs) < most {
		page, err := b.List(&q)
		if err != nil || len(page.Keys) == 0 {
			break
		}
		for i := range page.Keys {
			p := foci.ObjectID(foci.Name{Bucket: bucket, Key: page.Keys[i].Key}).Prefix()
			arcs = append(arcs, ring.Arc{First: p, Last: p})
		}
		if q.After = cmp.Or(page.Until, page.Keys[len(page.Keys)-1].Key); !page.More {
			break
		}
	}
	return arcs[:min(len(arcs), max(most, 0))]
}
