package rebalance

import (
	"cmp"
	"context"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/protocol/record"
)

// heir collects on which objects old owners differ that have promised something to
// compare-and-set: see [promise.Heir].
type heir struct {
	mu sync.Mutex // guards the field below while something is pulled
	promise.Heir
}

// brought notes that an object has got a record which was not here.
func (h *heir) brought(id foci.ID, e *record.Entry) {
	if h != nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.Brought(id, e)
	}
}

// given ends a pull of a merge. If the old owner had promised something, all that differs now is
// here, and not there.
func (p *puller) given(ctx context.Context) error {
	if p.promised.IsZero() {
		return nil
	}
	var failed error
	lack := func(ids []foci.ID) {
		for _, id := range ids {
			v, _, err := p.to.Query(id, 0)
			failed = cmp.Or(failed, err)
			p.heir.Lacks(id, &v, p.promised) // no pull is running
		}
	}
	for _, p.set = range p.sets {
		err := p.differing(ctx, func(level int, cells []uint32) error { return p.lacking(ctx, level, cells, true, lack) })
		if err = cmp.Or(err, failed); err != nil {
			return err
		}
	}
	p.heir.Given(p.arcs, p.promised)
	return nil
}
