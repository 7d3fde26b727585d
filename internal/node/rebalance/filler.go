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
	proposeAgain   = 500 * time.Millisecond // after a proposal that failed
	lookAgain      = 5 * time.Second        // for a layout that Wake has not told of
)

// Config is what a Filler needs of its node.
type Config struct {
	Log    *slog.Logger
	Layout func() *layout.Snapshot
	// Own lists the backends that the node serves; none while its layout may be a wrong one.
	Own func() map[foci.BackendID]*store.Backend
	// Gone tells that the layout does not have a backend any more.
	Gone func(foci.BackendID)
	// Call asks a backend, by the recovery class.
	Call func(context.Context, codec.Message, time.Duration) (codec.Message, []byte, error)
	// Linked reports whether requests to a node leave at once.
	Linked func(foci.NodeID) bool
	// Propose makes a layout the next one, and returns once this node works by it.
	Propose func(context.Context, *layout.Layout) error
	// Rate is how many bytes a second a backend brings from others, at most; 0: so many that
	// it rests for most of the time. It may change; nil is always 0.
	Rate func() int64
}

// Filler fills the backends of one node that the layout has moves to, and has backends
// forget what they have given.
type Filler struct {
	cfg  Config
	wake chan struct{}

	mu      sync.Mutex // guards the maps
	filling map[foci.BackendID]*filling
	left    map[foci.BackendID][]ring.Arc // what each has forgotten since the node's start
}

// filling is the work on one backend. Only one goroutine fills it and has it forget.
type filling struct {
	to    *store.Backend
	pace  *pace
	began time.Time
	woken chan struct{} // the layout is another one
	moved atomic.Int64  // objects
	why   atomic.Pointer[string]
}

// paceOf is how fast a stage of a move goes. Its end is short, and readers and writers have
// one replica fewer until it is over: then nothing waits. But a lost directory is filled
// as a whole while it is in that stage.
func (w *filling) paceOf(m *layout.Move) *pace {
	if m.Switched != 0 && m.Birth.IsZero() {
		return nil
	}
	return w.pace
}

// New makes the filler of a node. Nothing runs before Run.
func New(cfg Config) *Filler {
	return &Filler{cfg: cfg, wake: make(chan struct{}, 1), filling: map[foci.BackendID]*filling{}, left: map[foci.BackendID][]ring.Arc{}}
}

// Wake tells that the node works by another layout.
func (f *Filler) Wake() { signal(f.wake) }

// Run fills backends until ctx ends.
func (f *Filler) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		for _, w := range f.begin() {
			running.Go(func() { f.tend(ctx, w) })
		}
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		case <-time.After(lookAgain):
		}
	}
}

// begin wakes the work on all backends, and returns that on others that have something to do.
// A backend that knows a newer layout has nothing to do by this one: what it would forget may
// be its own by now.
func (f *Filler) begin() (added []*filling) {
	l := f.cfg.Layout()
	if l == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, w := range f.filling {
		signal(w.woken)
	}
	for id, b := range f.cfg.Own() {
		if f.filling[id] == nil && b.Epoch() <= l.Epoch && (l.MoveTo(id) != nil || !f.tidy(l, id)) {
			w := &filling{to: b, pace: &pace{rate: f.cfg.Rate}, began: time.Now(), woken: make(chan struct{}, 1)}
			f.filling[id] = w
			added = append(added, w)
		}
	}
	return added
}

// tend fills a backend until the layout has no move to it, and then has it forget what it
// does not need.
func (f *Filler) tend(ctx context.Context, w *filling) {
	id := w.to.ID()
	defer func() {
		f.mu.Lock()
		delete(f.filling, id)
		f.mu.Unlock()
		f.Wake() // another move may have begun meanwhile
	}()
	log := event.Of(f.cfg.Log, event.Layout).With("backend", id.Short())
	for filled := false; ctx.Err() == nil; {
		l := f.cfg.Layout()
		if m := l.MoveTo(id); m != nil {
			if !filled {
				log.Info("the backend takes over a part of its group's ring")
			}
			filled = true
			f.stage(ctx, w, l, m)
			continue
		}
		if filled {
			log.Info("the backend has all that it takes over", "objects", w.moved.Load(), "took", time.Since(w.began).Round(time.Millisecond))
			return
		}
		f.forget(ctx, w, l)
		return
	}
}

// stage works on one stage of a move: it copies, or merges. It returns when the move is
// in another stage, or is another one.
func (f *Filler) stage(ctx context.Context, w *filling, l *layout.Snapshot, m *layout.Move) {
	cfg := configOf(l, m)
	at := stage{machine: rangetransfer.New(cfg), of: stageOf(m, &cfg)}
	if cfg.Switched {
		at.heir = new(heir)
	}
	f.resume(w, &at)
	machine := at.machine
	began := time.Now()
	for ctx.Err() == nil {
		now := f.cfg.Layout()
		if now.Epoch != l.Epoch {
			// When other owners are to be asked, what was pulled from the old ones counts for
			// nothing: they may have forgotten a part of it meanwhile.
			if !sameConfig(now, m, &cfg) {
				return
			}
			l = now
		}
		step := machine.Next(time.Since(began))
		w.why.Store(&step.Why)
		switch step.Do {
		case rangetransfer.Pull:
			p := puller{cfg: &f.cfg, pace: w.paceOf(m), to: w.to, from: step.From, epoch: now.Epoch, arcs: step.Arcs, count: &w.moved, wait: f.patienceFor(step.From), history: cfg.Switched, heir: at.heir, sets: now.SharedSets(m.Group, step.From.Group)}
			if at.heir != nil && len(at.heir.Promised) > 0 {
				f.note(w, &at, true)
			}
			moved, err := f.pull(ctx, w, &p, func() bool { return sameConfig(f.cfg.Layout(), m, &cfg) })
			machine.Pulled(time.Since(began), moved, err)
			f.cfg.Log.Debug("pulled", "backend", m.To.Short(), "from", step.From.Backend.Short(), "objects", moved, "progress", machine.Status(), "err", err)
			if err == nil {
				f.note(w, &at, false)
			}
		case rangetransfer.Switch:
			f.propose(ctx, w, now, func() (*layout.Layout, error) { return now.SwitchMove(m.To) })
		case rangetransfer.Finish:
			err := f.layGhosts(ctx, w, now, m)
			if err == nil {
				err = w.to.TakeOver(&at.heir.Heir)
			}
			if err != nil {
				why := err.Error()
				w.why.Store(&why)
				w.pause(ctx, proposeAgain)
				continue
			}
			f.propose(ctx, w, now, func() (*layout.Layout, error) { return now.FinishMove(m.To, w.to.Birth()) })
		case rangetransfer.Wait:
			w.pause(ctx, step.After)
		}
	}
}

// pull runs a puller until the layout asks for something else: an owner that has lost its
// content, too, is busy for long. It also gives up an owner whose link is lost for a while: others
// may have what it has, and a pull takes a small part. An owner that never had a link is asked
// through relays.
func (f *Filler) pull(ctx context.Context, w *filling, p *puller, wanted func() bool) (moved int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	away, was := 0, f.linked(p.from)
	watching.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-w.woken:
				if !wanted() {
					cancel(nil)
				}
			case <-time.After(hasty / awayLooks):
				if f.linked(p.from) {
					away, was = 0, true
				} else if away++; was && away >= awayLooks {
					cancel(errAway)
				}
			}
		}
	})
	moved, err = p.run(ctx)
	if err != nil && errors.Is(context.Cause(ctx), errAway) {
		err = errAway
	}
	return moved, err
}

// awayLooks is how often in a row there must be no link to an owner.
const awayLooks = 6

var errAway = foci.Errorf(foci.Unreachable, "there was no link to its node for %v", hasty)

// patienceFor is how long an old owner's first answer is waited for: one that no link leads to
// may be gone for ever.
func (f *Filler) patienceFor(o ring.Member) time.Duration {
	if !f.linked(o) {
		return hasty
	}
	return patience
}

// linked reports whether requests to an old owner leave at once.
func (f *Filler) linked(o ring.Member) bool {
	b := f.cfg.Layout().Backend(o.Backend)
	return b != nil && f.cfg.Linked(b.Node)
}

// propose makes the next layout. If that fails, another layout may be there already.
func (f *Filler) propose(ctx context.Context, w *filling, now *layout.Snapshot, next func() (*layout.Layout, error)) {
	l, err := next()
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
		defer cancel()
		err = f.cfg.Propose(ctx, l)
	}
	if err != nil {
		why := "the next layout: " + err.Error()
		w.why.Store(&why)
		f.cfg.Log.Debug("layout not changed yet", "backend", w.to.ID().Short(), "epoch", now.Epoch, "err", err)
		w.pause(ctx, proposeAgain)
	}
}

func configOf(l *layout.Snapshot, m *layout.Move) rangetransfer.Config {
	return rangetransfer.Config{Group: m.Group, Pieces: l.Pieces(m), Sets: l.SetsWith(m.Group), Switched: m.Switched != 0, Accepted: m.Accepted, Parts: parts}
}

// sameConfig reports whether a layout has the move m in the same stage, from the same owners.
func sameConfig(l *layout.Snapshot, m *layout.Move, cfg *rangetransfer.Config) bool {
	next := l.MoveTo(m.To)
	return sameStage(next, m) && reflect.DeepEqual(configOf(l, next), *cfg)
}

// sameStage reports whether a move is still in the stage of m.
func sameStage(now, m *layout.Move) bool {
	return now != nil && now.Began == m.Began && now.Birth == m.Birth && now.Switched == m.Switched
}

// pause waits for another layout, at most so long.
func (w *filling) pause(ctx context.Context, most time.Duration) {
	select {
	case <-ctx.Done():
	case <-w.woken:
	case <-time.After(most):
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
