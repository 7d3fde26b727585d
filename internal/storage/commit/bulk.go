package commit

import (
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// A large upload keeps several batches of chunks in the queues of a disk. These rules apply to such *bulk* items:
//
//  1. The backends of a disk take turns to write chunks and manifest records; see [rounds]. Concurrent batches would
//     make a hard disk seek between them. Also, a backend collects a larger batch while it waits for its turn. During
//     uploads, lock records and Keep facts join the rounds too.
//  2. Other writes overtake the chunks that do not fit into a batch. That is safe, because the network could have
//     reordered the writes in the same way.
//  3. While the disk also receives small writes, a batch does not wait for a turn in a round. If the node's uploads
//     keep a deep queue of chunks on the disk, the batch also takes fewer chunks.

const (
	// minBulk is the size of the smallest chunk that other writes may overtake.
	minBulk = 64 << 10
	// sharedBulk limits the bytes of chunks in a batch while the disk also has small writes.
	sharedBulk = foci.MaxPayload + minBulk
	// smallWritesLast is how long one small write keeps the batches short.
	smallWritesLast = 3 * time.Second
)

// Bulk applies the rules to the backends of one disk. It is safe for concurrent use.
type Bulk struct {
	// HasDeepQueue, if not nil, reports whether uploads may queue several batches of chunks. Set it before the first write.
	HasDeepQueue func() bool

	rounds     rounds
	smallUntil atomic.Int64 // smallUntil is when rule 3 ends, as the time since created.
	// uploadsUntil is when lock records and Keep facts stop joining rounds, as the time since created.
	uploadsUntil atomic.Int64
	created      time.Time
}

// NewBulk returns a Bulk for an idle disk.
func NewBulk() *Bulk { return &Bulk{created: time.Now()} }

func (b *Bulk) hasSmallWrites() bool { return int64(time.Since(b.created)) < b.smallUntil.Load() }

// note starts or extends rule 3 if a new item is a small write. Manifest records and the records in reserved buckets do
// not count as small writes, because large uploads write them too.
func (b *Bulk) note(it *Item) {
	if it.Store == nil || it.Store.Repair {
		return
	}
	if r := &it.Store.Record; r.Op != record.OpChunk && !r.Op.IsFact() && !r.Manifest && !rights.IsReserved(r.Name.Bucket) {
		b.smallUntil.Store(int64(time.Since(b.created) + smallWritesLast))
	}
}

// limit returns how many bytes of chunks the next batch may take.
func (b *Bulk) limit(maxBytes int64) int64 {
	if b.HasDeepQueue != nil && b.hasSmallWrites() && b.HasDeepQueue() {
		return min(maxBytes, sharedBulk)
	}
	return maxBytes
}

// isBulk reports whether other writes may overtake the item.
func (i *Item) isBulk() bool {
	return i.Store != nil && i.Store.Record.Op == record.OpChunk && i.bytes >= minBulk
}

// joinsRounds reports whether the item is a part of a large upload.
func (i *Item) joinsRounds() bool {
	return i.isBulk() || i.Store != nil && i.Store.Record.Manifest
}

// accompaniesUploads reports whether the item is one of the small records that object lock adds to each upload.
func (i *Item) accompaniesUploads() bool {
	return i.Store != nil && (i.Store.Record.Op == record.OpKeep || rights.IsLocks(i.Store.Record.Name.Bucket))
}

// joinsRound reports whether a batch that begins with the item joins a round.
func (b *Bulk) joinsRound(it *Item) bool {
	now := int64(time.Since(b.created))
	if it.joinsRounds() {
		b.uploadsUntil.Store(now + int64(smallWritesLast))
	}
	return now < b.uploadsUntil.Load() && (it.joinsRounds() || it.accompaniesUploads()) && !b.hasSmallWrites()
}

// take waits for at least one item and moves the next items into dst, which must be empty. It returns false when the queue is
// closed and empty. Call [turn.leave] when the batch is durable. The batch is empty if its items were refused during the wait for a turn.
func (q *Queue) take(dst []Item, maxRecords int, maxBytes int64) (batch []Item, t turn, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) == 0 && !q.closed {
		q.arrived.Wait()
	}
	ok, q.cancelWait = len(q.items) > 0, nil
	if ok && q.bulk.joinsRound(&q.items[0]) {
		cancel := make(chan struct{})
		q.cancelWait = cancel
		q.mu.Unlock()
		t = q.bulk.rounds.join(cancel)
		q.mu.Lock()
	}
	return q.takeLocked(dst, maxRecords, maxBytes, q.bulk.limit(maxBytes)), t, ok
}
