package store

import (
	"context"
	"math"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// Placement says where the buckets belong after a change of groups has begun or ended.
type Placement interface {
	SetOf(bucket string) uint32
	Retains(bucket string) bool
}

// SweptAt returns the epoch of the last finished sweep, or 0.
func (r *Ranges) SweptAt() foci.Epoch { return foci.Epoch(r.sweptAt.Load()) }

// Sweep drops the objects of the buckets that the backend does not retain. It cannot change set numbers.
func (r *Ranges) Sweep(ctx context.Context, epoch foci.Epoch, p Placement, afterStep func(objects int)) (dropped int, err error) {
	f := &forgetRun{ranges: r, ctx: ctx, afterStep: afterStep}
	for after, last := (ring.TokenRange{Last: math.MaxUint64}).IDs(); ; {
		ids, err := r.idsAfter(after, last)
		if err != nil {
			return dropped, err
		}
		if len(ids) == 0 {
			r.sweptAt.Store(uint64(epoch))
			return dropped, nil
		}
		var surplus []foci.ID
		for _, after = range ids {
			switch rec, row, err := r.reader.anyRecord(&after); {
			case err != nil:
				return dropped, err
			case rec == nil:
			case !p.Retains(rec.Name.Bucket):
				surplus = append(surplus, after)
			case row.sum.Set != p.SetOf(rec.Name.Bucket):
				return dropped, foci.Errorf(foci.Invalid, "the sweep cannot change set numbers")
			}
		}
		n, err := f.step(surplus)
		if dropped += n; err != nil {
			return dropped, err
		}
	}
}

// Holds reports whether the index has a record. Unlike [Backend.Have], it ignores promises and queued writes.
func (b *Backend) Holds(id foci.ID, v foci.Version) (bool, error) {
	if err := b.enterUse(); err != nil {
		return false, err
	}
	defer b.leaveUse()
	_, _, found, err := b.locate(&id, v)
	return found, err
}
