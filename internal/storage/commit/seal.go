package commit

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/segment"
)

// seal is the cutoff by which the committer rejects writes that were routed by an outdated layout. If the committer
// admits a write before the seal takes effect, that write precedes the layout's epoch record in the log.
type seal struct {
	epoch      foci.Epoch                     // epoch of the layout
	ownedSince func(prefix uint64) foci.Epoch // returns the epoch in which the owners of an id prefix last changed
}

// sealOf returns a seal that rejects all writes from epochs before e.
func sealOf(e foci.Epoch) seal {
	return seal{e, func(uint64) foci.Epoch { return e }}
}

// Sealed is the cause attached to a StaleLayout error. Its value is the epoch of the layout that
// the backend has adopted.
type Sealed foci.Epoch

func (s Sealed) Error() string {
	return fmt.Sprintf("the backend has adopted the layout of epoch %d", uint64(s))
}

// check returns an error if the owners of the record's id have changed since the write's epoch. A duplicate of a stored
// record is rejected too, because the writer would count its acknowledgment toward a quorum.
func (s *seal) check(m *wire.Store) error {
	if m.Epoch >= s.ownedSince(m.Record.ID.Prefix()) {
		return nil
	}
	return &foci.Error{Kind: foci.StaleLayout, Msg: fmt.Sprintf("the write request uses the layout of epoch %d", m.Epoch), Err: Sealed(s.epoch)}
}

// Sealer writes seals to the log. If a write fails, the sealer keeps the seal in memory, where the
// committer still enforces it.
type Sealer struct {
	queue *Queue

	unlogged atomic.Pointer[seal] // the newest seal that could not be written to the log; nil: none
}

// NewSealer returns a sealer that writes through q.
func NewSealer(q *Queue) *Sealer { return &Sealer{queue: q} }

// Adopt puts the seal of a layout into effect and waits until the seal is durable.
func (l *Sealer) Adopt(e foci.Epoch, ownedSince func(prefix uint64) foci.Epoch) error {
	s := seal{e, ownedSince}
	err := l.queue.Commit(EpochItem(e, ownedSince))
	for err != nil {
		old := l.unlogged.Load()
		if old != nil && old.epoch >= s.epoch || l.unlogged.CompareAndSwap(old, &s) {
			l.queue.addBarrier()
			break
		}
	}
	return err
}

// checkEpoch returns an error if the newest layout passed to Adopt rejects the write.
func (c *committer) checkEpoch(m *wire.Store) error { return c.currentSeal().check(m) }

// currentSeal returns the seal of the newest layout that was passed to Adopt.
func (c *committer) currentSeal() *seal {
	if s := c.seals.unlogged.Load(); s != nil && s.epoch > c.adopted.epoch {
		return s
	}
	return &c.adopted
}

// EpochItem returns an item that puts the seal of a layout into effect and writes the layout's epoch to the log.
func EpochItem(e foci.Epoch, ownedSince func(prefix uint64) foci.Epoch) Item {
	r := &segment.Record{Kind: segment.Epoch}
	r.Entry.Size = uint64(e)
	return Item{Rec: r, seal: &seal{e, ownedSince}, Reserved: true}
}

// adopt applies the seal of an epoch record, and reports whether the log already has that epoch. In
// that case nothing is written, and the caller gets its result together with the callers of the
// preceding records.
func (c *committer) adopt(batch *commitBatch, it *Item) (known bool) {
	if it.seal.epoch >= c.adopted.epoch {
		c.adopted = *it.seal
	}
	if it.seal.epoch > c.epoch {
		c.epoch = it.seal.epoch
		return false
	}
	if batch == nil || len(batch.items) == 0 {
		batch = c.pending.last()
	}
	c.reportDuplicate(it, batch)
	return true
}

// adoptKnown handles the leading items whose epochs are already in the log, and returns the remaining items. The
// handled items write nothing, so a restart alone does not create a new segment.
func (c *committer) adoptKnown(items []Item) []Item {
	n := 0
	for n < len(items) && items[n].seal != nil && items[n].seal.epoch <= c.epoch {
		c.adopt(nil, &items[n])
		n++
	}
	return slices.Delete(items, 0, n)
}
