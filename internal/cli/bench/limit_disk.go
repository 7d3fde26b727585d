package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"path/filepath"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// diskBytes limits the total bytes that a disk measurement writes. commitBytes limits the bytes that
// one fdatasync commits, as a store does.
const (
	diskBytes   = 1 << 30
	commitBytes = 16 << 20
)

// errTimeUp tells writers that the measurement has ended.
var errTimeUp = errors.New("the measurement is over")

// Disk measures the put rate that the disk allows. It appends records to p.Files files concurrently,
// each with p.Callers writers that share fdatasync calls (group commit). The result is the rate per
// file, because replicas on one machine each have a log and a put is written to all of them. Disk
// creates the files in p.Dir and removes them afterwards.
func (p *Probe) Disk(ctx context.Context) (Rate, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Time)
	defer cancel()
	buf := make([]byte, p.Size)
	_, _ = rand.Read(buf)
	logs := make([]*commitLog, p.Files)
	for i := range logs {
		name := filepath.Join(p.Dir, "foci-bench-"+rand.Text())
		f, err := vfs.Create(vfs.OS(), name)
		if err != nil {
			return Rate{}, err
		}
		defer func() { _ = errors.Join(f.Close(), vfs.OS().Remove(name)) }() // best-effort cleanup of a scratch file
		logs[i] = &commitLog{f: f, queue: make(chan chan error, p.Callers), maxBatch: max(1, commitBytes/max(1, p.Size))}
	}
	recordsPerWriter := diskBytes / int64(p.Files*p.Callers*max(p.Size, 1)) // records per writer
	counts := make([]int64, p.Files)
	errs := make([]error, p.Files)
	var all sync.WaitGroup
	began := time.Now()
	for i, l := range logs {
		all.Go(func() { counts[i], errs[i] = l.load(ctx, buf, p.Callers, max(1, recordsPerWriter)) })
	}
	all.Wait()
	r := rateOf(sum(counts), p.Size, time.Since(began))
	return Rate{r.PerSecond / float64(p.Files), r.Bytes / float64(p.Files)}, errors.Join(errs...)
}

// commitLog is a minimal group commit: it writes the waiting records, then one
// fdatasync acknowledges them all.
type commitLog struct {
	f        vfs.File
	queue    chan chan error
	maxBatch int // maximum records per fdatasync
}

// load appends buf from several writers until ctx is done or every writer has appended
// recordsPerWriter records. It returns the number of committed records.
func (l *commitLog) load(ctx context.Context, buf []byte, writers int, recordsPerWriter int64) (int64, error) {
	var committer, all sync.WaitGroup
	committer.Go(func() { l.run(ctx, buf) })
	counts := make([]int64, writers)
	errs := make([]error, writers)
	for i := range writers {
		all.Go(func() {
			done := make(chan error, 1)
			for counts[i] < recordsPerWriter {
				l.queue <- done
				if err := <-done; err != nil {
					errs[i] = err
					return
				}
				counts[i]++
			}
		})
	}
	all.Wait()
	close(l.queue)
	committer.Wait()
	for i := range errs {
		if errors.Is(errs[i], errTimeUp) {
			errs[i] = nil
		}
	}
	return sum(counts), errors.Join(errs...)
}

// run commits batches until the queue is closed. After ctx ends it skips all batches except the
// first, so that even a very slow disk yields a rate.
func (l *commitLog) run(ctx context.Context, buf []byte) {
	var waiting []chan error
	committed := false
	for first := range l.queue {
		if committed && ctx.Err() != nil {
			first <- errTimeUp
			continue
		}
		waiting = append(waiting[:0], first)
		for range min(len(l.queue), l.maxBatch-1) {
			waiting = append(waiting, <-l.queue)
		}
		var err error
		for range waiting {
			if _, e := l.f.Write(buf); e != nil {
				err = e
			}
		}
		if e := l.f.SyncData(); e != nil {
			err = e
		}
		for _, w := range waiting {
			w <- err
		}
		committed = true
	}
}

func sum(counts []int64) int64 {
	var n int64
	for _, c := range counts {
		n += c
	}
	return n
}
