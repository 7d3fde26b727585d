package churn

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Options are the settings of a load.
type Options struct {
	Session *client.Session
	Bucket  string
	Workers int
	Keys    int // number of keys per worker
	Sizes   []int
	Every   time.Duration // minimum interval between a worker's operations; 0 for no pause
	Seed    uint64
}

// Load is a running load.
type Load struct {
	opts    Options
	stop    context.CancelFunc
	workers []*worker
	running sync.WaitGroup

	ops, written, alive, unknown atomic.Int64

	mu     sync.Mutex
	failed int   // operations that ended with an error
	wrong  error // error for the first read that returned wrong content
	first  error // the first other error
}

// Start starts the workers.
func Start(ctx context.Context, o Options) *Load {
	ctx, stop := context.WithCancel(ctx)
	l := &Load{opts: o, stop: stop}
	for i := range o.Workers {
		w := &worker{load: l, rng: rand.New(rand.NewPCG(o.Seed, uint64(i)))}
		for k := range o.Keys {
			w.keys = append(w.keys, newKey(foci.Name{Bucket: o.Bucket, Key: fmt.Sprintf("worker-%02d/object-%06d", i, k)}))
		}
		l.workers = append(l.workers, w)
		l.running.Go(func() { w.run(ctx) })
	}
	return l
}

// Stop ends the load and waits for its workers. It may be called twice.
func (l *Load) Stop() {
	l.stop()
	l.running.Wait()
}

// Ops returns the number of successful operations.
func (l *Load) Ops() int64 { return l.ops.Load() }

// Written returns the log bytes that successful changes sent to each replica.
func (l *Load) Written() int64 { return l.written.Load() }

// Alive returns the live log bytes on each replica. They comprise the records of existing
// objects, including headers, and the newest tombstone of each removed object.
func (l *Load) Alive() int64 { return l.alive.Load() }

// Failed returns the number of failed operations, the number with an unknown outcome, and the first
// error.
func (l *Load) Failed() (n int, unknown int64, first error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failed, l.unknown.Load(), l.first
}

// Wrong returns the error for the first read of content that no worker can have written.
func (l *Load) Wrong() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.wrong
}

func (l *Load) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed++
	if l.first == nil {
		l.first = err
	}
}

func (l *Load) recordWrong(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.wrong == nil {
		l.wrong = err
	}
}

// Check stops the load and verifies the exact content or absence of every object. It first
// overwrites the objects whose state is uncertain.
func (l *Load) Check(ctx context.Context) error {
	l.Stop()
	if err := l.Wrong(); err != nil {
		return err
	}
	var all sync.WaitGroup
	errs := make([]error, len(l.workers))
	for i, w := range l.workers {
		all.Go(func() { errs[i] = w.checkAll(ctx) })
	}
	all.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// CheckCopy is like [Load.Check], but reads another cluster that must hold the same objects. Call Check first.
func (l *Load) CheckCopy(ctx context.Context, s *client.Session) error {
	l.opts.Session = s
	return l.Check(ctx)
}

// worker changes and reads its own keys.
type worker struct {
	load *Load
	rng  *rand.Rand
	keys []*key
}

func (w *worker) run(ctx context.Context) {
	var tick <-chan time.Time
	if w.load.opts.Every > 0 {
		t := time.NewTicker(w.load.opts.Every)
		defer t.Stop()
		tick = t.C
	}
	for ctx.Err() == nil {
		k := w.keys[w.rng.IntN(len(w.keys))]
		// Do not cancel a started operation. The session's timeout bounds it.
		if err := w.step(context.WithoutCancel(ctx), k); err != nil {
			w.load.fail(fmt.Errorf("%v: %w", k.name, err))
		} else {
			w.load.ops.Add(1)
		}
		if tick != nil {
			select {
			case <-tick:
			case <-ctx.Done():
			}
		}
	}
}

// step runs one random operation. It never appends to a key whose state is uncertain, because
// only a put or remove makes the state certain again.
func (w *worker) step(ctx context.Context, k *key) error {
	switch draw := w.rng.IntN(10); {
	case draw < 3:
		return w.read(ctx, k)
	case draw < 5 && k.certain() && len(k.possible[0].parts) < maxParts:
		return w.change(ctx, k, record.OpAppend, w.part())
	case draw == 5:
		return w.change(ctx, k, record.OpRemove, part{})
	default:
		return w.change(ctx, k, record.OpPut, w.part())
	}
}

// maxParts is the maximum number of appends to an object.
const maxParts = 8

func (w *worker) part() part {
	sizes := w.load.opts.Sizes
	maxSize := sizes[w.rng.IntN(len(sizes))]
	return part{seed: w.rng.Uint64(), size: maxSize/2 + w.rng.IntN(maxSize/2+1)}
}

// maxTries limits the attempts to overwrite a key whose state is uncertain at the end of the load.
const maxTries = 5

// checkAll reads each of the worker's keys and compares it with the expected content.
func (w *worker) checkAll(ctx context.Context) error {
	for _, k := range w.keys {
		for try := 1; !k.certain(); try++ {
			if err := w.change(ctx, k, record.OpPut, w.part()); err != nil && try == maxTries {
				return fmt.Errorf("%v: overwriting a change with an unknown outcome: %w", k.name, err)
			}
		}
		if err := w.read(ctx, k); err != nil {
			return fmt.Errorf("final read of %v: %w", k.name, err)
		}
		if err := w.load.Wrong(); err != nil {
			return err
		}
	}
	return nil
}
