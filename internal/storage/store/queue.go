package store

import (
	"cmp"
	"slices"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/segment"
)

// item is one record on its way into the log.
type item struct {
	store   *wire.Store     // set for a write of an object record
	rec     *segment.Record // set for copies, drops, erases and control records
	from    segment.Loc     // current location of the record to copy or drop
	drop    bool            // drop the record; nothing is written to the log
	erase   bool            // delete all rows of the object; a batch writes one Mark record for all its erases
	seal    *seal           // set for an epoch record
	prepare *prepareRequest // promise a ballot; nothing is written to the log
	bytes   int64           // size in the log and in the queue; set by queue.put
	cached  cachedRow

	listed []destroyedEntry // listed holds an erase's entries in the [destroyedList]. If it has any, it must name every record.

	renumberAs string     // give the object the set number of this bucket; the batch writes one Mark record
	sweptAt    foci.Epoch // set for a Mark record that ends a sweep

	stored *segment.Record // the stored form of a write that has an encryption mark

	proposedFloor foci.Version   // proposedFloor is the client's proposed floor. Intermediate erasures carry the same value.
	limited       *record.Record // limited replaces the write's record if that floor is blocked.

	mayExpire    bool // storing the record may make a head expire; set by the committer
	replacesForm bool // the record replaces another form of itself; set by the committer
	newSegment   bool // the item's batch begins a new segment
	reserved     bool // may use the reserved disk space, because the item helps to free space
	done         func(dup bool, err error)
}

// record returns the item's log record.
func (i *item) record() *segment.Record {
	if i.store == nil {
		return i.rec
	}
	if i.stored != nil {
		return i.stored
	}
	return &segment.Record{Kind: segment.Object, Epoch: i.store.Epoch, Sums: i.store.Sums, Record: *i.objectRecord()}
}

// objectRecord returns the record that a write stores, before encryption.
func (i *item) objectRecord() *record.Record { return cmp.Or(i.limited, &i.store.Record) }

// writes reports whether the item may add a new record of the given kind to the log.
func (i *item) writes(kind RecordKind) bool {
	switch kind {
	case VersionedRecords:
		return i.store != nil && inVersionSet(i.store.Record.Op)
	case EncryptedRecords:
		return i.stored != nil || i.rec != nil && i.rec.Encrypted
	case ShardRecords:
		return i.store != nil && !i.store.Record.Shard.IsFull()
	}
	return false
}

// space returns the item's size in the log and in the queue, in bytes.
func (i *item) space() int64 {
	if i.drop || i.erase || i.prepare != nil {
		return 0
	}
	if i.store != nil && i.store.Record.Op.IsVersioned() {
		return i.record().Space() + factSpace(i.store)
	}
	return i.record().Space()
}

// queuedKey identifies a transaction that was accepted but is not yet visible.
type queuedKey struct {
	id      foci.ID
	version foci.Version
}

// queuedRecord describes a queued transaction. A resent transaction can be in the queue several
// times.
type queuedRecord struct {
	hash   record.Hash
	op     record.Op
	shard  record.Shard
	copies int
}

// queue holds accepted items until they are visible or rejected. Both the number of records and
// their total size are limited.
type queue struct {
	maxRecords int
	maxBytes   int64
	health     *health

	mu      sync.Mutex // guards the fields below
	arrived sync.Cond
	items   []item // items that no worker has taken yet
	records int    // unfinished items, including those that a worker has taken
	bytes   int64
	waiting map[queuedKey]queuedRecord
	closed  bool
}

// newQueue returns a queue with the given limits.
func newQueue(maxRecords int, maxBytes int64, h *health) *queue {
	q := &queue{maxRecords: maxRecords, maxBytes: maxBytes, health: h, waiting: make(map[queuedKey]queuedRecord)}
	q.arrived.L = &q.mu
	return q
}

// put queues all items or none, and fails with Busy or Closed. A [seal] is exempt from the limits,
// because a layout change must get through while writes keep the queue full. Each caller has only
// one seal queued at a time.
func (q *queue) put(items ...item) error {
	bytes := int64(0)
	for i := range items {
		items[i].bytes = items[i].space()
		bytes += items[i].bytes
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return errClosed()
	}
	if full := q.records+len(items) > q.maxRecords || q.bytes+bytes > q.maxBytes; full && items[0].seal == nil {
		return foci.Errorf(foci.Busy, "%d records of %d MiB are already waiting for fsync", q.records, q.bytes>>20)
	}
	q.records += len(items)
	q.bytes += bytes
	for i := range items {
		if s := items[i].store; s != nil {
			q.count(&s.Record, 1)
		}
	}
	q.items = append(q.items, items...)
	q.arrived.Signal()
	return nil
}

func (q *queue) count(r *record.Record, n int) {
	k := queuedKey{r.ID, r.Version}
	w := q.waiting[k]
	if w.copies == 0 {
		w.hash, w.op, w.shard = r.Hash, r.Op, r.Shard
	}
	if w.copies += n; w.copies == 0 {
		delete(q.waiting, k)
		return
	}
	q.waiting[k] = w
}

// take waits for at least one item and moves the next items into dst, which must be empty. It
// returns false when the queue is closed and empty.
func (q *queue) take(dst []item, maxRecords int, maxBytes int64) ([]item, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) == 0 && !q.closed {
		q.arrived.Wait()
	}
	return q.takeLocked(dst, maxRecords, maxBytes)
}

// takeAll removes and returns all items that no worker has taken. It does not wait.
func (q *queue) takeAll() []item {
	q.mu.Lock()
	defer q.mu.Unlock()
	items, _ := q.takeLocked(nil, q.maxRecords, q.maxBytes)
	return items
}

// takeLocked moves the next items into dst; q.mu is held.
func (q *queue) takeLocked(dst []item, maxRecords int, maxBytes int64) ([]item, bool) {
	n, bytes := 0, int64(0)
	for n < len(q.items) && n < maxRecords {
		bytes += q.items[n].bytes
		if n > 0 && bytes > maxBytes {
			break
		}
		n++
	}
	dst = append(dst, q.items[:n]...)
	rest := copy(q.items, q.items[n:])
	clear(q.items[rest:])
	q.items = q.items[:rest]
	return dst, n > 0
}

// finish removes items that have become visible or were rejected. Call it before running their
// callbacks.
func (q *queue) finish(items ...item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range items {
		q.records--
		q.bytes -= items[i].bytes
		if s := items[i].store; s != nil {
			q.count(&s.Record, -1)
		}
	}
}

// find looks up a transaction that is accepted but not yet visible.
func (q *queue) find(id foci.ID, v foci.Version) (w queuedRecord, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w, ok = q.waiting[queuedKey{id, v}]
	return w, ok
}

// ready returns the number of items that are available to a worker.
func (q *queue) ready() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items)
}

// len returns the number of unfinished items.
func (q *queue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.records
}

// close makes the queue reject further items. The workers exit when the queue is empty.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.arrived.Broadcast()
}

// refuse fails items that have been taken from the queue.
func (q *queue) refuse(items []item, err error) {
	q.finish(items...)
	for i := range items {
		items[i].done(false, err)
	}
}

// Shed fails the items that no worker has taken, except for seals. It does no I/O.
func (q *queue) Shed(err error) { q.refuse(q.shed(), err) }

// shed removes and returns the items that have not been taken, except for seals.
func (q *queue) shed() (shed []item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = slices.DeleteFunc(q.items, func(it item) bool {
		if it.seal == nil {
			shed = append(shed, it)
		}
		return it.seal == nil
	})
	return shed
}

// RefuseAll fails all items of a closed queue whose workers never started.
func (q *queue) RefuseAll(why error) {
	for {
		items, ok := q.take(nil, q.maxRecords, q.maxBytes)
		if !ok {
			return
		}
		q.refuse(items, why)
	}
}
