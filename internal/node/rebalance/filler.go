package rebalance

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	proposeTimeout = 10 * time.Second
	proposeRetry   = 500 * time.Millisecond // pause after a failed proposal
	pollEvery      = 5 * time.Second        // poll interval, in case Wake missed a layout change
)

// Host is the node that a [Filler] runs on. Its methods may be called concurrently.
type Host interface {
	// Layout returns the node's current layout, or nil if it has none yet.
	Layout() *layout.Snapshot
	// Own returns the backends that the node serves. It returns nil while the node's layout may
	// have diverged from the cluster's.
	Own() map[foci.BackendID]*store.Backend
	// Gone reports to the node that one of its backends has left the layout.
	Gone(id foci.BackendID)
	// Call sends q to the backend that q names as its target, and waits up to timeout for the
	// response. The request uses the recovery traffic class. The error is the backend's or the
	// transport's.
	Call(ctx context.Context, q codec.Message, timeout time.Duration) (reply codec.Message, body []byte, err error)
	// Linked reports whether the link to a node is up, in which case requests are sent immediately.
	Linked(node foci.NodeID) bool
	// Propose commits the given layout and returns once the node has adopted it. It fails if another
	// layout was committed first, or if the node's layout may have diverged.
	Propose(ctx context.Context, next *layout.Layout) error
	// Rate returns the maximum number of bytes per second that a backend copies, or 0 if there is no limit. The limit
	// may change at any time.
	Rate() int64
	// RebuildShards replaces the stubs that a backend has pulled in a move, or in a change of groups if m is nil. It fails
	// with Corrupt if too few shards of a record are available.
	RebuildShards(ctx context.Context, l *layout.Snapshot, b *store.Backend, m *layout.Move) error
}

// Config configures a [Filler].
type Config struct {
	Host Host
	Log  *slog.Logger
}

// Filler carries out the layout's moves to one node's backends, and drops the data that those
// backends have given away.
type Filler struct {
	cfg  Config
	wake chan struct{}

	windowRecords int // windowRecords is the total capacity of the windows of a backend's prefills.

	mu      sync.Mutex // guards the maps
	filling map[foci.BackendID]*filling
	dropped map[foci.BackendID][]ring.TokenRange // ranges that each backend has dropped since the node started
	copied  map[foci.BackendID]*copied
}

// filling is the state of the work on one backend. A single goroutine both fills the backend and
// drops its surplus data.
type filling struct {
	to    *store.Backend
	pace  *pace.Task
	began time.Time
	woken chan struct{}      // signals a layout change
	stop  context.CancelFunc // stop ends the work.
	moved atomic.Int64       // number of objects copied
	why   atomic.Pointer[string]
	stuck atomic.Pointer[layout.Move] // stuck is the move for which too few old owners are usable, or nil.

	stageBegan time.Time // stageBegan is the start of the current task.
	copied     *copied
	regrouping atomic.Pointer[report.GroupWork] // regrouping is nil unless the backend works on a change of groups.
}

// paceOf returns the task for a move's current stage. The merge stage has a higher priority and no rate limit, because
// it is short, and because clients have one replica fewer until it ends. The refill of a lost directory copies
// everything during the merge stage, so the limit applies to a refill.
func (w *filling) paceOf(m *layout.Move) *pace.Task {
	if m.Switched != 0 && m.Birth.IsZero() {
		return w.to.Device().NewTask(pace.Restore, nil)
	}
	w.pace.SetPriority(pace.Normal)
	if m.Switched != 0 {
		w.pace.SetPriority(pace.Restore)
	}
	return w.pace
}

// New returns a Filler that does nothing until Run is called.
func New(cfg Config) *Filler {
	return &Filler{cfg: cfg, wake: make(chan struct{}, 1), windowRecords: windowRecords, filling: map[foci.BackendID]*filling{}, dropped: map[foci.BackendID][]ring.TokenRange{}, copied: map[foci.BackendID]*copied{}}
}

// Wake signals that the layout has changed. It never blocks.
func (f *Filler) Wake() { wait.Signal(f.wake) }

// Run fills backends until ctx ends.
func (f *Filler) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		for _, w := range f.begin() {
			working, stop := context.WithCancel(ctx)
			w.stop = stop // Only this goroutine uses the field.
			running.Go(func() {
				defer stop()
				f.work(working, w)
			})
		}
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		case <-time.After(pollEvery):
		}
	}
}

// begin wakes the backends that are already being worked on, and returns the other backends that need work. It skips a
// backend that has already used a newer layout than the current one, because the backend would otherwise drop data that
// the newer layout may assign to it.
func (f *Filler) begin() (added []*filling) {
	l := f.cfg.Host.Layout()
	if l == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	own := f.cfg.Host.Own()
	for id, w := range f.filling {
		if own != nil && own[id] != w.to { // The node has closed the backend, to refill it or to move its index.
			w.stop()
		}
		wait.Signal(w.woken)
	}
	for id, b := range own {
		if f.filling[id] == nil && b.Epoch() <= l.Epoch && (needsSweep(l, b) || l.MoveTo(id) != nil || l.HasRegroupWork(l.Backend(id)) || !f.hasNoSurplus(l, id)) {
			w := &filling{to: b, pace: b.Device().NewTask(pace.Normal, f.cfg.Host.Rate), began: time.Now(), woken: make(chan struct{}, 1)}
			if c := f.copied[id]; c == nil || c.change != l.Regrouped {
				f.copied[id] = &copied{change: l.Regrouped}
			}
			f.filling[id], w.copied = w, f.copied[id]
			added = append(added, w)
		}
	}
	return added
}

// work does the first of these jobs that a backend has: a sweep, a move to the backend, a stage of a change of
// groups, or dropping the token ranges that the backend does not need.
func (f *Filler) work(ctx context.Context, w *filling) {
	id := w.to.ID()
	defer func() {
		f.mu.Lock()
		delete(f.filling, id)
		f.mu.Unlock()
		f.Wake() // another move may have begun meanwhile
	}()
	log := event.Of(f.cfg.Log, event.Layout).With("backend", id.Short())
	for filled := false; ctx.Err() == nil; {
		l := f.cfg.Host.Layout()
		if needsSweep(l, w.to) {
			f.sweep(ctx, w, l)
			return
		}
		if m := l.MoveTo(id); m != nil {
			if !filled {
				log.Info("the backend starts taking over token ranges of its group")
				f.expectSurplus(id)
			}
			filled = true
			f.stage(ctx, w, l, m)
			continue
		}
		if filled {
			log.Info("the backend has copied all token ranges that it takes over", "objects", w.moved.Load(), "took", time.Since(w.began).Round(time.Millisecond))
			return
		}
		if b := l.Backend(id); l.HasRegroupWork(b) {
			f.regroup(ctx, w, l, b)
		} else {
			f.forget(ctx, w, l)
		}
		return
	}
}

// awaitRetry waits after a failed job until the next poll is due, or until a layout replaces l. It ignores other wakeups.
// The end of each job wakes all backends, so two failing backends would otherwise wake each other without a pause.
func (f *Filler) awaitRetry(ctx context.Context, w *filling, l *layout.Snapshot) {
	ctx, cancel := context.WithTimeout(ctx, pollEvery)
	defer cancel()
	for ctx.Err() == nil && f.cfg.Host.Layout().Epoch == l.Epoch {
		w.pause(ctx, pollEvery)
	}
}

// pause waits until the layout changes or timeout has passed.
func (w *filling) pause(ctx context.Context, timeout time.Duration) {
	select {
	case <-ctx.Done():
	case <-w.woken:
	case <-time.After(timeout):
	}
}

func pause(ctx context.Context, d time.Duration) error {
	wait.For(ctx, d)
	return context.Cause(ctx)
}
