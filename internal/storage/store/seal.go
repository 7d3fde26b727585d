package store

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/segment"
)

// seal is the layout by which the committer judges stores. What was admitted before it is
// in the log before the layout's epoch record.
type seal struct {
	epoch foci.Epoch                     // of the layout
	since func(prefix uint64) foci.Epoch // when the owners of an id last changed
}

// sealOf refuses every store of an older epoch.
func sealOf(e foci.Epoch) seal {
	return seal{e, func(uint64) foci.Epoch { return e }}
}

// Sealed is the cause of an error of kind StaleLayout: the epoch of the layout that the
// backend has adopted.
type Sealed foci.Epoch

func (s Sealed) Error() string { return fmt.Sprintf("the layout here is of epoch %d", uint64(s)) }

// refuses returns why a store is refused: the owners of its id have changed since its
// epoch. Repeats of stored records are refused, too: an acknowledgement is a vote.
func (s *seal) refuses(m *wire.Store) error {
	if m.Epoch >= s.since(m.Record.ID.Prefix()) {
		return nil
	}
	return &foci.Error{Kind: foci.StaleLayout, Msg: fmt.Sprintf("a store by the layout of epoch %d", m.Epoch), Err: Sealed(s.epoch)}
}

// Adopt makes the backend work by the layout of epoch e: from now on it refuses, with
// StaleLayout and [Sealed], each store of an epoch below since(prefix of its id). When
// Adopt returns, the epoch is durable, and every store that was admitted before is
// visible. So a reader that looks then finds all that older layouts can ever store.
//
// An epoch that the backend has already takes no record; a lower one changes nothing.
// After a start, since is the epoch of the log for all ids until Adopt is called. Adopt
// may take the reserved space of a full disk: its ranges must be able to move away.
//
// since must be quick and must not change. Kinds of errors: ReadOnly, NotReady, Closed; the
// seal is in effect then, but not durable, and Adopt can be called again.
func (b *Backend) Adopt(e foci.Epoch, since func(prefix uint64) foci.Epoch) error {
	s := seal{e, since}
	err := b.control(epochItem(s))
	for err != nil {
		old := b.unlogged.Load()
		if old != nil && old.epoch >= e || b.unlogged.CompareAndSwap(old, &s) {
			break
		}
	}
	return err
}

// outdated returns why a store is refused by the newest layout that Adopt was called with.
func (c *committer) outdated(m *wire.Store) error {
	if s := c.b.unlogged.Load(); s != nil && s.epoch > c.adopted.epoch {
		return s.refuses(m)
	}
	return c.adopted.refuses(m)
}

func epochItem(s seal) item {
	r := &segment.Record{Kind: segment.Epoch}
	r.Entry.Size = uint64(s.epoch)
	return item{rec: r, seal: &s, reserved: true}
}

// adopt takes the seal of an epoch record. It reports whether the log has that epoch: then
// the caller is answered with the records before it, and nothing is written.
func (c *committer) adopt(batch *commitBatch, it *item) (known bool) {
	if it.seal.epoch >= c.adopted.epoch {
		c.adopted = *it.seal
	}
	if it.seal.epoch > c.epoch {
		c.epoch = it.seal.epoch
		return false
	}
	if batch == nil || len(batch.items) == 0 {
		batch = c.entries.last()
	}
	c.repeat(it, batch)
	return true
}

// adoptKnown adopts the epochs at the head of a batch that the log has. These need no
// segment, so a start does not begin one.
func (c *committer) adoptKnown(items []item) []item {
	n := 0
	for n < len(items) && items[n].seal != nil && items[n].seal.epoch <= c.epoch {
		c.adopt(nil, &items[n])
		n++
	}
	return slices.Delete(items, 0, n)
}
