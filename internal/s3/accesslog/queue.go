package accesslog

import (
	"context"
	"crypto/md5"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/memory"
	"github.com/foci-store/foci/internal/base/wait"
)

const (
	maxObject = foci.MaxPayload // maxObject limits a log object, in bytes.
	// batchCost is the memory that is charged for each batch, to cover the batch's record and its queue's goroutine.
	batchCost = 8 << 10

	maxDeliveries  = 16
	attemptTimeout = time.Minute
	// maxRetryTime limits retries: once a batch is this old, a failed attempt drops it.
	maxRetryTime = 10 * time.Minute
	// removalTime is the time that a bucket's removal normally takes after it has found the bucket empty.
	removalTime = 3 * time.Second
)

// batch holds the lines of one log object. They have the same bucket, setting and day.
type batch struct {
	bucket string
	record *record
	day    time.Time
	opened time.Time

	// Logger.mu guards these fields until the batch is sealed.
	text   []byte
	lines  int
	sealed bool

	name foci.Name // name is zero until the first attempt of the delivery.
	// inDoubt reports that a put with an unknown outcome may still take effect.
	inDoubt bool
}

// queue holds the batches of a bucket, oldest first. A queue exists only while it has a batch, and has one goroutine.
type queue struct {
	bucket  string
	batches []*batch
	bytes   int
	full    chan struct{} // full wakes the goroutine when a second batch is added behind the oldest.
}

// enqueue adds a line to its bucket's queue. The caller holds l.mu.
func (l *Logger) enqueue(bucket string, r *record, began time.Time, line []byte) {
	q, day := l.queues[bucket], dayOf(began)
	if q == nil {
		q = &queue{bucket: strings.Clone(bucket), full: make(chan struct{}, 1)}
	}
	b, cost := q.openBatch(r, day, len(line)), len(line)
	if b == nil {
		cost += batchCost
	}
	if q.bytes+cost > maxQueue() || l.queuedBytes+cost > 4*maxQueue() {
		l.lose(q.bucket, r, Overflow, 1, errOverflow)
		return
	}
	if b == nil {
		b = &batch{bucket: q.bucket, record: r, day: day, opened: time.Now()}
		l.addBatch(q, b)
	}
	b.text = append(b.text, line...)
	b.lines++
	q.bytes += cost
	l.queuedBytes += cost
	l.cfg.Counters.waiting.Add(1)
}

// openBatch returns the batch that can take a line of the given size, or nil.
func (q *queue) openBatch(r *record, day time.Time, size int) *batch {
	for _, b := range slices.Backward(q.batches) {
		if !b.sealed && b.day.Equal(day) && b.record.text == r.text && len(b.text)+size <= maxObject {
			return b
		}
	}
	return nil
}

// addBatch appends a batch to a queue, and starts or wakes the queue's goroutine. The caller holds l.mu.
func (l *Logger) addBatch(q *queue, b *batch) {
	q.batches = append(q.batches, b)
	if len(q.batches) == 1 {
		l.queues[q.bucket] = q
		l.tasks.Go(func() {
			for l.deliverOldest(q) {
			}
		})
		return
	}
	wait.Signal(q.full)
}

// sealOldest waits until the oldest batch is due or has another batch behind it, and returns that batch.
func (l *Logger) sealOldest(q *queue) *batch {
	for {
		l.mu.Lock()
		b := q.batches[0]
		remaining := l.cfg.Interval - time.Since(b.opened)
		sealed := remaining <= 0 || len(q.batches) > 1 || l.stopping.Err() != nil
		b.sealed = sealed
		l.mu.Unlock()
		if sealed {
			return b
		}
		select {
		case <-time.After(remaining):
		case <-q.full:
		case <-l.stopping.Done():
		}
	}
}

// deliverOldest delivers or drops the oldest batch, and reports whether the queue has more batches.
func (l *Logger) deliverOldest(q *queue) bool {
	b := l.sealOldest(q)
	err := l.deliver(b)

	l.mu.Lock()
	defer l.mu.Unlock()
	cost := len(b.text) + batchCost
	q.bytes -= cost
	l.queuedBytes -= cost
	l.cfg.Counters.waiting.Add(-int64(b.lines))
	if refused, ok := errors.AsType[*refusal](err); ok {
		l.lose(b.bucket, b.record, refused.cause, b.lines, err)
	} else if err != nil {
		l.lose(b.bucket, b.record, Failed, b.lines, err)
	} else {
		l.cfg.Counters.delivered.Add(int64(b.lines))
	}
	q.batches = slices.Delete(q.batches, 0, 1)
	if len(q.batches) == 0 {
		delete(l.queues, q.bucket)
	}
	return len(q.batches) > 0
}

// deliver stores a sealed batch, and retries after errors that may be temporary.
func (l *Logger) deliver(b *batch) error {
	for attempt := 0; ; attempt++ {
		err := l.inSlot(func(ctx context.Context) error { return l.storage.deliver(ctx, b) })
		if r, n := b.record, b.name; n.Key != "" && (err == nil || foci.KindOf(err) == foci.OutcomeUnknown) {
			sum := md5.Sum(b.text)
			l.tasks.Go(func() { l.watchTarget(r, n, sum) })
		}
		_, refused := errors.AsType[*refusal](err)
		if err == nil || refused || l.stopping.Err() != nil || time.Since(b.opened) >= maxRetryTime {
			return err
		}
		l.pause(retries.Delay(attempt))
	}
}

// watchTarget deletes a log object that was written while its bucket was being removed, because the object would bring
// the bucket back into existence. Such a write is possible only if the removal could not store its claim, which blocks
// deliveries. That happens on a full disk, for example. The first check detects a finished removal, and the second
// check detects a removal that was still running.
func (l *Logger) watchTarget(r *record, n foci.Name, sum [md5.Size]byte) {
	var err error
	for _, delay := range [...]time.Duration{0, removalTime} {
		l.pause(delay)
		err = l.inSlot(func(ctx context.Context) error { return l.storage.withdraw(ctx, r, n, sum) })
	}
	if _, remains := errors.AsType[*refusal](err); remains {
		l.cfg.Log.Warn("an S3 access log was stored after its target bucket had been removed, and cannot be withdrawn; delete the object",
			"bucket", n.Bucket, "key", n.Key, "err", err)
	} else if err != nil {
		l.cfg.Log.Debug("cannot check that the target of an S3 access log still exists", "bucket", n.Bucket, "err", err)
	}
}

// inSlot runs one attempt, as soon as fewer than maxDeliveries attempts are running.
func (l *Logger) inSlot(attempt func(context.Context) error) error {
	l.slots <- struct{}{}
	defer func() { <-l.slots }()
	ctx, cancel := context.WithTimeout(l.delivering, attemptTimeout)
	defer cancel()
	return attempt(ctx)
}

// maxQueue limits the bytes of one queue. All queues together may hold four times as much, so that a stuck target cannot
// displace the lines of other buckets.
func maxQueue() int { return int(memory.Size(6<<20, 16<<20)) }
