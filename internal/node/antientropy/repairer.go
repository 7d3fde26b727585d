package antientropy

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	// DefaultEvery is how long after a round the next one begins.
	DefaultEvery = time.Minute

	settle      = 5 * time.Second        // what differs for so long is no write that is under way
	patience    = 30 * time.Second       // for an answer, or a repair
	maxFound    = 16 << 10               // objects that the comparison of a pair finds at a time
	maxRound    = 4 * maxFound           // objects that a round finds
	maxRepairs  = 16                     // at a time
	failedAgain = 500 * time.Millisecond // after which an asked round tries again what failed
	lookAgain   = 5 * time.Second        // after which pairs are looked at that were never compared
)

// Config is what a Repairer needs of its node.
type Config struct {
	Every time.Duration // between two rounds; 0 = DefaultEvery, < 0 = only when asked
	Log   *slog.Logger

	Layout func() *layout.Snapshot
	// Own calls f for each backend of the node.
	Own func(f func(*layout.Backend, *store.Backend))
	// Lost returns why a backend of the node is not compared; nil if it may be.
	Lost func(foci.BackendID) error
	// OnDisk calls f, which uses a backend of the node. It returns an error instead of waiting for
	// a hung disk; f may still be running then.
	OnDisk func(id foci.BackendID, f func()) error
	// Reachable reports whether the owner of an id in a group has an open channel.
	Reachable func(foci.Group, foci.ID) bool
	// Call asks a backend, by the recovery class.
	Call func(context.Context, codec.Message, time.Duration) (codec.Message, error)
	// Copy fetches a transaction from another group than the one given, and calls done once.
	Copy func(id foci.ID, v foci.Version, own foci.Group, patience time.Duration, done func(*record.Record, error))
	// Repair makes two groups hold the same content of an object, and calls done once.
	Repair func(id foci.ID, one, other foci.Group, patience time.Duration, done func(error))
}

// Repairer repairs the backends of one node from those of other groups.
type Repairer struct {
	cfg     Config
	asked   chan struct{}
	pending atomic.Int64 // questions that no round has answered

	mu      sync.Mutex // guards the fields below
	reports map[pair]*status.Comparison
	failed  map[pair]foci.Kind  // how the last comparison failed, if it did
	known   map[pair][]ring.Arc // what of a pair was compared
	layout  *layout.Snapshot    // of which all are the tasks
	all     []task
}

// New makes the repairer of a node. Nothing runs before Run.
func New(cfg Config) *Repairer {
	if cfg.Every == 0 {
		cfg.Every = DefaultEvery
	}
	return &Repairer{cfg: cfg, asked: make(chan struct{}, 1), reports: map[pair]*status.Comparison{}, failed: map[pair]foci.Kind{}, known: map[pair][]ring.Arc{}}
}

// Ask asks for a round now. What an earlier one could not do does not count any more.
func (c *Repairer) Ask() {
	c.mu.Lock()
	for _, r := range c.reports {
		r.Error = ""
	}
	c.mu.Unlock()
	c.pending.Add(1)
	select {
	case c.asked <- struct{}{}:
	default:
	}
}

// Status describes the comparisons of the present layout.
func (c *Repairer) Status() []status.Comparison {
	all := []status.Comparison{}
	for _, t := range c.tasks() {
		all = append(all, c.report(&t, func(*status.Comparison) {}))
	}
	return all
}

// Run compares until ctx ends: all pairs from time to time, and soon those that it has not
// compared since this node was started, or since another backend owns a part of them.
func (c *Repairer) Run(ctx context.Context) {
	every := c.cfg.Every
	if every < 0 {
		every = 1<<63 - 1
	}
	all := time.NewTimer(every)
	defer all.Stop()
	fresh := time.NewTicker(lookAgain)
	defer fresh.Stop()
	if c.cfg.Every < 0 {
		fresh.Stop()
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-fresh.C:
			c.round(ctx, c.isNew)
			continue
		case <-c.asked:
		case <-all.C:
		}
		answered := c.pending.Load()
		c.mendAll(ctx)
		for c.round(ctx, func(*task) bool { return true }) && ctx.Err() == nil { // there is more to repair
		}
		if answered > 0 {
			c.finish(ctx)
		}
		c.pending.Add(-answered)
		all.Reset(every)
	}
}

// report changes the report on a pair, and returns it.
func (c *Repairer) report(t *task, change func(*status.Comparison)) status.Comparison {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.reports[t.pair]
	if r == nil {
		r = &status.Comparison{Backend: t.own.Backend, Group: t.own.Group, With: t.other.Backend, WithGroup: t.other.Group}
		c.reports[t.pair] = r
	}
	r.WithNode, r.Asked = t.node, c.pending.Load() > 0
	change(r)
	return *r
}
