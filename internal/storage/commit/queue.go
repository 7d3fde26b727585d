package commit

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/destroyed"
	"github.com/foci-store/foci/internal/storage/health"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Item is one record on its way into the log.
type Item struct {
	Store   *wire.Store     // set for a write of an object record
	Rec     *segment.Record // set for copies, drops, erases and control records
	From    segment.Loc     // current location of the record to copy or drop
	Drop    bool            // Drop removes the record from the index; nothing is written to the log
	erase   bool            // delete all rows of the object; a batch writes one Noop record for all its erases
	seal    *seal           // set for an epoch record
	prepare *prepareRequest // promise a ballot; nothing is written to the log
	fill    *FillStep       // a step of the backfill; nothing is written to the log
	bytes   int64           // size in the log and in the queue; set by Queue.Put
	Cached  reader.CachedRow

	Listed []destroyed.Entry // Listed holds an erase's entries in the [destroyed.List]. Unless empty, it must name every record.

	renumberAs string     // give the object the set number of this bucket; the batch writes one Noop record
	sweptAt    foci.Epoch // set for a Noop record that ends a sweep

	Stored *segment.Record // the stored form of a write that has an encryption label

	proposedFloor foci.Version   // proposedFloor is the client's proposed floor. Intermediate erasures carry the same value.
	limited       *record.Record // limited is the record that is stored instead of the write's own record if a version blocks the proposed floor.

	mayExpire    bool // storing the record may make a manifest record expire; set by the committer
	replacesForm bool // the record replaces another form of itself; set by the committer
	newSegment   bool // the item's batch begins a new segment
	Reserved     bool // may use the reserved disk space, because the item helps to free space
	Done         func(dup bool, err error)
}

// record returns the item's log record.
func (i *Item) record() *segment.Record {
	if i.Store == nil {
		return i.Rec
	}
	if i.Stored != nil {
		return i.Stored
	}
	return &segment.Record{Kind: segment.Object, Epoch: i.Store.Epoch, Sums: i.Store.Sums, Record: *i.objectRecord()}
}

// objectRecord returns the record that a write stores, before encryption.
func (i *Item) objectRecord() *record.Record { return cmp.Or(i.limited, &i.Store.Record) }

// writes reports whether the item may add a new record of the given kind to the log.
func (i *Item) writes(kind datadir.RecordKind) bool {
	switch kind {
	case datadir.EncryptedRecords:
		return i.Stored != nil || i.Rec != nil && i.Rec.Encrypted
	case datadir.ShardRecords:
		return i.Store != nil && !i.Store.Record.Shard.IsFull()
	case datadir.LossMarkerRecords:
		return i.Store != nil && i.Store.Record.Shard.Form.IsLossMarker()
	}
	return false
}

// Space returns the item's size in the log and in the queue, in bytes.
func (i *Item) Space() int64 {
	if i.Drop || i.erase || i.prepare != nil || i.fill != nil {
		return 0
	}
	if i.Store != nil && i.Store.Record.Op.IsVersioned() {
		return i.record().Space() + factSpace(i.Store)
	}
	return i.record().Space()
}

// queuedKey identifies a transaction that was accepted but is not yet visible.
type queuedKey struct {
	id      foci.ID
	version foci.Version
}

// QueuedRecord describes a queued transaction. A resent transaction can be in the queue several
// times.
type QueuedRecord struct {
	Hash   record.Hash
	op     record.Op
	Shard  record.Shard
	copies int
}

// Queue holds accepted items until they are visible or rejected. Both the number of records and
// their total size are limited.
type Queue struct {
	maxRecords int
	maxBytes   int64
	health     *health.Monitor
	bulk       *Bulk

	mu      sync.Mutex // guards the fields below
	arrived sync.Cond
	items   []Item // items that no worker has taken yet
	records int    // unfinished items, including those that a worker has taken
	bytes   int64
	waiting map[queuedKey]QueuedRecord
	closed  bool
	alarm   time.Duration // alarm is the latest deadline for which await has set a timer.
	// cancelWait is set if the last batch has joined a round. Closing it ends the waits of that batch.
	cancelWait chan struct{}
	activity   activity
}

// NewQueue returns a queue with the given limits.
func NewQueue(maxRecords int, maxBytes int64, h *health.Monitor, bulk *Bulk) *Queue {
	q := &Queue{maxRecords: maxRecords, maxBytes: maxBytes, health: h, bulk: bulk, waiting: make(map[queuedKey]QueuedRecord)}
	q.arrived.L = &q.mu
	return q
}

// Put queues all items or none, and fails with Busy or Closed. A [seal] is exempt from the limits,
// because a layout change must get through while writes keep the queue full. Each caller has only
// one seal queued at a time.
func (q *Queue) Put(items ...Item) error {
	bytes := int64(0)
	for i := range items {
		items[i].bytes = items[i].Space()
		bytes += items[i].bytes
		q.bulk.note(&items[i])
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return reader.Closed()
	}
	if full := q.records+len(items) > q.maxRecords || q.bytes+bytes > q.maxBytes; full && items[0].seal == nil {
		return foci.Errorf(foci.Busy, "%d records of %d MiB are already waiting for fsync", q.records, q.bytes>>20)
	}
	q.records += len(items)
	q.bytes += bytes
	for i := range items {
		if s := items[i].Store; s != nil {
			q.count(&s.Record, 1)
		}
		q.activity.queue(&items[i])
	}
	q.items = append(q.items, items...)
	q.arrived.Signal()
	if q.cancelWait != nil && q.bulk.hasSmallWrites() {
		close(q.cancelWait)
		q.cancelWait = nil
	}
	return nil
}

func (q *Queue) count(r *record.Record, n int) {
	k := queuedKey{r.ID, r.Version}
	w := q.waiting[k]
	if w.copies == 0 {
		w.Hash, w.op, w.Shard = r.Hash, r.Op, r.Shard
	}
	if w.copies += n; w.copies == 0 {
		delete(q.waiting, k)
		return
	}
	q.waiting[k] = w
}

// await waits until take would not block. It returns false if the deadline, on the clock of [latency.Now], comes first.
func (q *Queue) await(deadline time.Duration) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) == 0 && !q.closed {
		left := deadline - latency.Now()
		if left <= 0 {
			return false
		}
		if q.alarm != deadline { // Many calls have the same deadline, and share one timer.
			q.alarm = deadline
			time.AfterFunc(left, q.wake)
		}
		q.arrived.Wait()
	}
	return true
}

// wake makes await check its deadline.
func (q *Queue) wake() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.arrived.Broadcast()
}

// takeAll removes and returns all items that no worker has taken. It does not wait.
func (q *Queue) takeAll() []Item {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.takeLocked(nil, q.maxRecords, q.maxBytes, q.maxBytes)
}

// takeLocked moves the next items into dst, with at most maxBulk bytes of chunks; q.mu is held.
func (q *Queue) takeLocked(dst []Item, maxRecords int, maxBytes, maxBulk int64) []Item {
	var seen, overtaken int
	var bytes, bulk int64
	for ; seen < len(q.items) && len(dst) < maxRecords; seen++ {
		it := &q.items[seen]
		fits := len(dst) == 0 || bytes+it.bytes <= maxBytes
		if it.isBulk() && (overtaken > 0 || !fits || bulk > 0 && bulk+it.bytes > maxBulk) {
			q.items[overtaken] = *it
			overtaken++
			continue
		}
		if !fits || overtaken > 0 && it.Store == nil && it.prepare == nil { // Seals, watermarks and erases keep their order with all writes.
			break
		}
		if it.isBulk() {
			bulk += it.bytes
		}
		dst, bytes = append(dst, *it), bytes+it.bytes
	}
	rest := overtaken + copy(q.items[overtaken:], q.items[seen:])
	clear(q.items[rest:])
	q.items = q.items[:rest]
	return dst
}

// finish removes items that have become visible or were rejected. Call it before running their
// callbacks.
func (q *Queue) finish(items ...Item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range items {
		q.records--
		q.bytes -= items[i].bytes
		if s := items[i].Store; s != nil {
			q.count(&s.Record, -1)
			q.activity.slot(&s.Record.ID).finished++
		}
	}
}

// Find looks up a transaction that is accepted but not yet visible.
func (q *Queue) Find(id foci.ID, v foci.Version) (w QueuedRecord, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	w, ok = q.waiting[queuedKey{id, v}]
	return w, ok
}

// ready returns the number of items that are available to a worker.
func (q *Queue) ready() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items)
}

// Len returns the number of unfinished items.
func (q *Queue) Len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.records
}

// Close makes the queue reject further items. The workers exit when the queue is empty.
func (q *Queue) Close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.arrived.Broadcast()
}

// refuse fails items that have been taken from the queue.
func (q *Queue) refuse(items []Item, err error) {
	q.finish(items...)
	for i := range items {
		items[i].Done(false, err)
	}
}

// Shed fails the items that no worker has taken, except for seals. It does no I/O.
func (q *Queue) Shed(err error) { q.refuse(q.shed(), err) }

// shed removes and returns the items that have not been taken, except for seals.
func (q *Queue) shed() (shed []Item) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.items = slices.DeleteFunc(q.items, func(it Item) bool {
		if it.seal == nil {
			shed = append(shed, it)
		}
		return it.seal == nil
	})
	return shed
}

// RefuseAll fails all items of a closed queue whose workers never started.
func (q *Queue) RefuseAll(why error) {
	for items := q.takeAll(); len(items) > 0; items = q.takeAll() {
		q.refuse(items, why)
	}
}
