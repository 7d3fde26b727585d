package store

import (
	"cmp"
	"sync"

	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/commit"
)

// PutResult is the result of one write; see [Backend.Put].
type PutResult struct {
	Dup bool
	Err error
}

// PutAll is like [Backend.Put] for several records, which share one fsync if they fit into a batch. It returns when each
// record is durable or has failed.
func (b *Backend) PutAll(stores []*wire.Store) []PutResult {
	results := make([]PutResult, len(stores))
	var pending sync.WaitGroup
	defer pending.Wait()
	unavailable := b.reader.Enter()
	if unavailable == nil {
		defer b.reader.Leave()
	}
	items := make([]commit.Item, 0, len(stores))
	for i, s := range stores {
		it := commit.Item{Store: s, Done: b.compliance.watch(&s.Record, func(dup bool, err error) {
			results[i] = PutResult{Dup: dup, Err: err}
			pending.Done()
		})}
		pending.Add(1)
		err := cmp.Or(unavailable, b.checkWrite(s))
		if err == nil {
			_, err = b.encryptWrite(&it) // The item's callback frees the ciphertext.
		}
		if err != nil {
			it.Done(false, err)
			continue
		}
		items = append(items, it)
	}
	b.intake.PutAll(items)
	return results
}
