package rebalance

import (
	"cmp"
	"context"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/protocol/record"
)

// promiseTracker is a [promise.TransferTracker] with a lock. During a merge it records the objects on which the
// old owners differ, because a compare-and-set promise of an old owner may apply to those objects.
type promiseTracker struct {
	mu sync.Mutex // guards TransferTracker while a pull is running
	promise.TransferTracker
}

// recordAdded records that a pull has added a new record to an object.
func (h *promiseTracker) recordAdded(id foci.ID, e *record.Entry) {
	if h != nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.RecordArrived(id, e)
	}
}

// recordDifferences finishes a pull in the merge stage. If the old owner has made compare-and-set promises, this
// method records the objects that still differ. After a complete pull, those are the objects of
// which the local backend has records that the old owner lacks.
func (p *puller) recordDifferences(ctx context.Context) error {
	if p.promised.IsZero() {
		return nil
	}
	var failed error
	lack := func(ids []foci.ID) {
		for _, id := range ids {
			v, _, err := p.to.Query(id, 0)
			failed = cmp.Or(failed, err)
			p.promises.SourceLacks(id, &v, p.promised) // no pull is running
		}
	}
	for _, p.set = range p.sets {
		err := p.differing(ctx, func(level int, cells []uint32) error { return p.lacking(ctx, level, cells, true, lack) })
		if err = cmp.Or(err, failed); err != nil {
			return err
		}
	}
	p.promises.SourceFinished(p.ranges, p.promised)
	return nil
}
