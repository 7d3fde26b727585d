package rebalance

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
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
	// Own returns the backends that the node serves. It returns none while the node's layout may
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
	// Rate returns the limit of bytes per second that a backend copies, which may change at any
	// time. Zero means that the backend idles most of the time instead.
	Rate() int64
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

	mu      sync.Mutex // guards the maps
	filling map[foci.BackendID]*filling
	dropped map[foci.BackendID][]ring.TokenRange // ranges that each backend has dropped since the node started
}

// filling is the state of the work on one backend. A single goroutine both fills the backend and
// drops its surplus data.
type filling struct {
	to    *store.Backend
	pace  *pace
	began time.Time
	woken chan struct{} // signals a layout change
	moved atomic.Int64  // number of objects copied
	why   atomic.Pointer[string]
	stuck atomic.Pointer[layout.Move] // stuck is the move for which too few old owners are usable, or nil.
}

// paceOf returns the throttle for a move's current stage, or nil for full speed. The merge stage
// runs at full speed because it is short, and because clients have one replica fewer until it ends.
// The refill of a lost directory is the exception: it copies everything during the merge stage.
func (w *filling) paceOf(m *layout.Move) *pace {
	if m.Switched != 0 && m.Birth.IsZero() {
		return nil
	}
	return w.pace
}

// New returns a Filler that does nothing until Run is called.
func New(cfg Config) *Filler {
	return &Filler{cfg: cfg, wake: make(chan struct{}, 1), filling: map[foci.BackendID]*filling{}, dropped: map[foci.BackendID][]ring.TokenRange{}}
}

// Wake signals that the layout has changed. It never blocks.
func (f *Filler) Wake() { signal(f.wake) }

// Run fills backends until ctx ends.
func (f *Filler) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		for _, w := range f.begin() {
			running.Go(func() { f.work(ctx, w) })
		}
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		case <-time.After(pollEvery):
		}
	}
}

// begin wakes the backends that are already being worked on, and returns the other backends that
// need work. It skips a backend that knows a newer layout, because the backend would otherwise drop
// data that the newer layout may assign to it.
func (f *Filler) begin() (added []*filling) {
	l := f.cfg.Host.Layout()
	if l == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.filling {
		signal(w.woken)
	}
	for id, b := range f.cfg.Host.Own() {
		if f.filling[id] == nil && b.Epoch() <= l.Epoch && (l.MoveTo(id) != nil || !f.hasNoSurplus(l, id)) {
			w := &filling{to: b, pace: &pace{rate: f.cfg.Host.Rate}, began: time.Now(), woken: make(chan struct{}, 1)}
			f.filling[id] = w
			added = append(added, w)
		}
	}
	return added
}

// work fills a backend until the layout has no move to it. If there is no move to begin with, work
// drops the data that the backend does not need.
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
		if b := f.cfg.Host.Own()[id]; b != nil && b != w.to {
			return // A refill has replaced the backend's damaged directory.
		}
		if m := l.MoveTo(id); m != nil {
			if !filled {
				log.Info("the backend starts taking over token ranges of its group")
			}
			filled = true
			f.stage(ctx, w, l, m)
			continue
		}
		if filled {
			log.Info("the backend has copied all token ranges that it takes over", "objects", w.moved.Load(), "took", time.Since(w.began).Round(time.Millisecond))
			return
		}
		f.forget(ctx, w, l)
		return
	}
}

// stage runs the copy or the merge stage of a move. It returns when the move enters another stage
// or is replaced.
func (f *Filler) stage(ctx context.Context, w *filling, l *layout.Snapshot, m *layout.Move) {
	cfg := configOf(l, m)
	at := stage{machine: rangetransfer.New(cfg), of: stageOf(m, &cfg)}
	if cfg.Switched {
		at.promises = new(promiseTracker)
	}
	f.resume(w, &at)
	machine := at.machine
	began := time.Now()
	for ctx.Err() == nil {
		now := f.cfg.Host.Layout()
		if now.Epoch != l.Epoch {
			// If the set of old owners has changed, the progress so far is invalid: the previous
			// owners may have dropped some of the data meanwhile.
			if !sameConfig(now, m, &cfg) {
				return
			}
			l = now
		}
		step := machine.Next(time.Since(began))
		w.report(m, step.Why, machine.Stuck())
		switch step.Do {
		case rangetransfer.Pull:
			p := puller{cfg: &f.cfg, pace: w.paceOf(m), to: w.to, from: step.From, epoch: now.Epoch, ranges: step.TokenRanges, count: &w.moved, wait: f.timeoutFor(step.From), history: cfg.Switched, promises: at.promises, sets: now.SharedSets(m.Group, step.From.Group)}
			if at.promises != nil && len(at.promises.Promised) > 0 {
				f.checkpoint(w, &at, true)
			}
			moved, err := f.pull(ctx, w, &p, func() bool { return sameConfig(f.cfg.Host.Layout(), m, &cfg) })
			machine.Pulled(time.Since(began), moved, err)
			f.cfg.Log.Debug("a pull from a source backend has ended", "backend", m.To.Short(), "from", step.From.Backend.Short(), "objects", moved, "progress", machine.Status(), "err", err)
			if err == nil {
				f.checkpoint(w, &at, false)
			}
		case rangetransfer.Switch:
			f.propose(ctx, w, now, func() (*layout.Layout, error) { return now.SwitchMove(m.To) })
		case rangetransfer.Finish:
			err := f.deleteGhosts(ctx, w, now, m)
			if err == nil {
				err = w.to.Promises().TakeOver(&at.promises.TransferTracker)
			}
			if err != nil {
				why := err.Error()
				w.why.Store(&why)
				w.pause(ctx, proposeRetry)
				continue
			}
			f.propose(ctx, w, now, func() (*layout.Layout, error) { return now.FinishMove(m.To, w.to.Directory().Birth()) })
		case rangetransfer.Wait:
			w.pause(ctx, step.After)
		}
	}
}

// pull runs a puller and cancels it in two cases. The first is a layout change that makes the pull
// unwanted; an owner that has also lost its data could otherwise stay busy for a long time. The
// second is that the link to the owner stays down; other owners may have the same data, and one
// pull covers only a small part. An owner that never had a link is reached through relays.
func (f *Filler) pull(ctx context.Context, w *filling, p *puller, wanted func() bool) (moved int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	misses, hadLink := 0, f.linked(p.from)
	watching.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-w.woken:
				if !wanted() {
					cancel(nil)
				}
			case <-time.After(unlinkedTimeout / maxLinkMisses):
				if f.linked(p.from) {
					misses, hadLink = 0, true
				} else if misses++; hadLink && misses >= maxLinkMisses {
					cancel(errLinkDown)
				}
			}
		}
	})
	moved, err = p.run(ctx)
	if err != nil && errors.Is(context.Cause(ctx), errLinkDown) {
		err = errLinkDown
	}
	return moved, err
}

// maxLinkMisses is the number of consecutive checks without a link after which a pull is canceled.
const maxLinkMisses = 6

var errLinkDown = foci.Errorf(foci.Unreachable, "there was no link to the source backend's node for %v", unlinkedTimeout)

// timeoutFor returns the timeout for an old owner's first response. It is short for an owner
// without a link, which may be gone for good.
func (f *Filler) timeoutFor(o ring.Member) time.Duration {
	if !f.linked(o) {
		return unlinkedTimeout
	}
	return requestTimeout
}

// linked reports whether the link to an old owner's node is up.
func (f *Filler) linked(o ring.Member) bool {
	b := f.cfg.Host.Layout().Backend(o.Backend)
	return b != nil && f.cfg.Host.Linked(b.Node)
}

// propose commits the next layout. After a failure it pauses, because another layout may already
// have been committed.
func (f *Filler) propose(ctx context.Context, w *filling, now *layout.Snapshot, next func() (*layout.Layout, error)) {
	l, err := next()
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
		defer cancel()
		err = f.cfg.Host.Propose(ctx, l)
	}
	if err != nil {
		why := "cannot commit the next layout: " + err.Error()
		w.why.Store(&why)
		f.cfg.Log.Debug("cannot commit the next layout of a move yet", "backend", w.to.ID().Short(), "epoch", now.Epoch, "err", err)
		w.pause(ctx, proposeRetry)
	}
}

func configOf(l *layout.Snapshot, m *layout.Move) rangetransfer.Config {
	return rangetransfer.Config{Group: m.Group, Fragments: l.Fragments(m), Sets: l.SetsWith(m.Group), Switched: m.Switched != 0, Accepted: m.Accepted, AwaitAll: m.AwaitAll, Parts: parts}
}

// sameConfig reports whether layout l has move m in the same stage and with the same old owners.
func sameConfig(l *layout.Snapshot, m *layout.Move, cfg *rangetransfer.Config) bool {
	next := l.MoveTo(m.To)
	return sameStage(next, m) && reflect.DeepEqual(configOf(l, next), *cfg)
}

// sameStage reports whether a move is still in the stage of m.
func sameStage(now, m *layout.Move) bool {
	return now != nil && now.Began == m.Began && now.Birth == m.Birth && now.Switched == m.Switched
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
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
