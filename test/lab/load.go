package lab

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Load puts objects from several concurrent callers and records which puts were acknowledged.
type Load struct {
	t       testing.TB
	session *client.Session
	bucket  string
	stop    context.CancelFunc
	callers sync.WaitGroup
	next    atomic.Int64
	newest  atomic.Int64 // time of the last acknowledged put, in Unix nanoseconds

	mu    sync.Mutex
	acked []int64
	slow  time.Duration // latency of the slowest acknowledged put
	errs  map[foci.Kind]int
	first error
}

// loadCallers and loadSize, the object size in bytes, are low enough not to saturate a small
// machine.
const (
	loadCallers = 8
	loadSize    = 2000
)

// Load starts a load that puts objects into the given bucket, which the load must not share.
func (l *Lab) Load(cl *client.Client, bucket string, timeout time.Duration) *Load {
	ctx, cancel := context.WithCancel(l.t.Context())
	d := &Load{t: l.t, session: cl.Session(client.SessionOptions{Timeout: timeout}), bucket: bucket, stop: cancel, errs: map[foci.Kind]int{}}
	for range loadCallers {
		d.callers.Go(func() {
			for ctx.Err() == nil {
				d.put(ctx)
				l.pauseCaller()
			}
		})
	}
	l.t.Cleanup(d.Stop)
	return d
}

func (d *Load) put(ctx context.Context) {
	i := d.next.Add(1)
	began := time.Now()
	_, err := d.session.Put(ctx, d.object(i), bytes.NewReader(loadBytes(i)), loadSize, client.PutOptions{})
	took := time.Since(began)
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case err == nil:
		d.acked = append(d.acked, i)
		d.slow = max(d.slow, took)
		d.newest.Store(time.Now().UnixNano())
	case ctx.Err() != nil: // stopped
	default:
		d.errs[foci.KindOf(err)]++
		if d.first == nil {
			d.first = err
		}
	}
}

func (d *Load) object(i int64) foci.Name {
	return foci.Name{Bucket: d.bucket, Key: fmt.Sprintf("object-%07d", i)}
}

func loadBytes(i int64) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%019d\n", i), loadSize/20)
}

// Stop ends the load and waits for its callers. It may be called twice.
func (d *Load) Stop() {
	d.stop()
	d.callers.Wait()
}

// Acked returns the number of acknowledged puts so far.
func (d *Load) Acked() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.acked)
}

// Failed returns the number of failed puts and the first error.
func (d *Load) Failed() (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := 0
	for _, k := range d.errs {
		n += k
	}
	return n, d.first
}

// Slowest is the longest time that an acknowledged put took.
func (d *Load) Slowest() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.slow
}

// Progress waits until the given number of additional puts is acknowledged, and returns how long
// that took.
func (d *Load) Progress(l *Lab, puts int, within time.Duration) time.Duration {
	l.t.Helper()
	l.awaited.Store(true)
	defer l.awaited.Store(false)
	want := d.Acked() + puts
	return l.Eventually(within, fmt.Sprintf("%d more puts", puts), func() error {
		if n := d.Acked(); n < want {
			_, err := d.Failed()
			return fmt.Errorf("%d puts are not acknowledged yet; first error: %w", want-n, err)
		}
		return nil
	})
}

// ReadBack reads every acknowledged object and compares its bytes.
func (d *Load) ReadBack() {
	d.t.Helper()
	d.Stop()
	var readers sync.WaitGroup
	var lost atomic.Int64
	work := make(chan int64)
	for range loadCallers {
		readers.Go(func() {
			for i := range work {
				if err := d.check(i); err != nil && lost.Add(1) <= 5 {
					d.t.Errorf("acknowledged object %d: %v", i, err)
				}
			}
		})
	}
	for _, i := range d.acked {
		work <- i
	}
	close(work)
	readers.Wait()
	if n := lost.Load(); n > 0 {
		d.t.Errorf("%d of %d acknowledged objects could not be read back", n, len(d.acked))
	}
}

func (d *Load) check(i int64) error { return same(d.t, d.session, d.object(i), loadBytes(i)) }

// same reads an object and compares its bytes.
func same(t testing.TB, s *client.Session, n foci.Name, want []byte) error {
	o, err := s.Get(t.Context(), n, client.GetOptions{})
	if err != nil {
		return err
	}
	defer o.Close()
	got, err := io.ReadAll(o)
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("read %d bytes that differ from the stored content", len(got))
	}
	return err
}
