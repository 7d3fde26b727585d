package rebalance

import (
	"cmp"
	"context"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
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

// handoffState requests the source's promises and doubts. A source reports its per-object promises and its
// doubts only together with the root of its digest tree.
func (p *puller) handoffState(ctx context.Context) (*wire.HandoffState, error) {
	reply, _, err := ask[wire.SumsReply](ctx, p, &wire.Sums{Target: p.target(), Compared: p.compared(), Cells: []uint32{0}, Set: p.set})
	if err != nil {
		return nil, err
	}
	return &reply.HandoffState, nil
}

// finishHandoff ends a pull that inherits promises. It inherits the source's doubts last, because a source
// that takes part in a change of groups may add records and doubts during the pull.
func (p *puller) finishHandoff(ctx context.Context) error {
	if err := p.recordDifferences(ctx); err != nil {
		return err
	}
	state, err := p.handoffState(ctx)
	if err != nil {
		return err
	}
	state.Promised = p.promised
	return p.to.Promises().Inherit(state)
}

// recordDifferences records the objects that still differ, if the old owner has made compare-and-set promises. After a
// complete pull, an object differs only if the local backend has a record that the old owner lacks.
func (p *puller) recordDifferences(ctx context.Context) error {
	if p.promised.IsZero() {
		return nil
	}
	var failed error
	lack := func(ids []foci.ID) {
		for _, id := range ids {
			v, _, err := p.to.Query(id, 0)
			lacks := true
			if err == nil && p.merger != nil && failed == nil {
				lacks, err = p.merger.sourceLacks(ctx, id, v.Base)
			}
			if failed = cmp.Or(failed, err); lacks {
				p.promises.SourceLacks(id, &v, p.promised) // no pull is running
			}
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
