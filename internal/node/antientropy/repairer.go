package antientropy

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	// DefaultEvery is the default pause between two rounds.
	DefaultEvery = time.Minute

	settleTime    = 5 * time.Second        // a difference that lasts this long is not a write in flight
	timeout       = 30 * time.Second       // timeout of one request or repair
	maxFound      = 16 << 10               // differing objects per comparison of a pair
	maxRound      = 4 * maxFound           // differing objects per round
	maxRepairs    = 16                     // concurrent repairs
	retryInterval = 500 * time.Millisecond // retry interval within a requested round
	newPairsEvery = 5 * time.Second        // interval between checks for pairs that were never compared
)

// Host is the node that a [Repairer] runs on. Its methods may be called concurrently.
type Host interface {
	// Layout returns the node's current layout, or nil if it has none yet.
	Layout() *layout.Snapshot
	// Own calls f for each backend of the layout that the node serves.
	Own(f func(*layout.Backend, *store.Backend))
	// Opening returns the backends that the node is still opening.
	Opening() []*layout.Backend
	// Lost returns an error if a local backend has lost data and must not be compared.
	Lost(id foci.BackendID) error
	// OnDisk calls f, which uses the local backend id. It fails with NotReady if the backend is not
	// served or its disk is hung. After an error, f may still be running.
	OnDisk(id foci.BackendID, f func()) error
	// Reachable reports whether there is an open channel to the owner of id in group g.
	Reachable(g foci.Group, id foci.ID) bool
	// Call sends q to the backend that q names as its target, and waits up to timeout for the
	// response. The request uses the recovery traffic class. The error is the backend's or the
	// transport's.
	Call(ctx context.Context, q codec.Message, timeout time.Duration) (codec.Message, error)
	// Copy fetches version v of an object from any group except excluded, and calls done once.
	Copy(id foci.ID, v foci.Version, excluded foci.Group, timeout time.Duration, done func(*record.Record, error))
	// Repair synchronizes an object between two groups, and calls done once.
	Repair(id foci.ID, one, other foci.Group, timeout time.Duration, done func(error))
	// Confirm confirms content that is in doubt on a local backend of the given group, and calls done once.
	Confirm(b *store.Backend, own foci.Group, id foci.ID, timeout time.Duration, done func(error))
}

// Config configures a [Repairer].
type Config struct {
	Host Host
	Log  *slog.Logger
	// Every is the pause between two rounds. Zero means DefaultEvery; negative means only on request.
	Every time.Duration
}

// Repairer compares one node's backends with the backends of other groups and repairs the differences.
type Repairer struct {
	cfg     Config
	asked   chan struct{}
	damaged chan struct{} // damaged signals that a backend has found damage.
	pending atomic.Int64  // calls of Ask that no round has served yet

	mu      sync.Mutex // guards the fields below
	reports map[pair]*report.ComparisonReport
	failed  map[pair]foci.Kind                // error kind of the last comparison, if it failed
	known   map[pair][]ring.TokenRange        // token ranges of the last successful comparison
	layout  *layout.Snapshot                  // layout from which the field "all" was computed
	stores  map[foci.BackendID]*store.Backend // backends from which the field "all" was computed
	synced  map[pair]time.Time                // time of the last synchronization; see [Repairer.watchPairs]
	all     []task
	doubts  map[foci.BackendID]*doubts
	lost    map[foci.BackendID]uint64 // lost holds the results of [Repairer.Irreparable].
}

// New returns a Repairer that does nothing until Run is called.
func New(cfg Config) *Repairer {
	if cfg.Every == 0 {
		cfg.Every = DefaultEvery
	}
	return &Repairer{
		cfg: cfg, asked: make(chan struct{}, 1), damaged: make(chan struct{}, 1), doubts: map[foci.BackendID]*doubts{},
		reports: map[pair]*report.ComparisonReport{}, failed: map[pair]foci.Kind{}, known: map[pair][]ring.TokenRange{},
		lost: map[foci.BackendID]uint64{},
	}
}

// Ask requests an immediate round, and clears the errors of earlier rounds. It returns the result of [Repairer.Status] from
// before that round, so that a caller can tell which comparisons the round has made.
func (c *Repairer) Ask() []report.ComparisonReport {
	c.mu.Lock()
	for _, r := range c.reports {
		r.Error = ""
	}
	c.mu.Unlock()
	c.pending.Add(1)
	before := c.Status()
	wait.Signal(c.asked)
	return before
}

// Status describes the comparisons under the current layout.
func (c *Repairer) Status() []report.ComparisonReport {
	all := []report.ComparisonReport{}
	for _, t := range c.tasks() {
		all = append(all, c.report(&t, func(*report.ComparisonReport) {}))
	}
	return all
}

// OldestSync returns the pair that has not been synchronized for the longest time. It does not wait for a round, so it
// also reveals a round that never ends.
func (c *Repairer) OldestSync() (oldest report.OldestSync) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for p, at := range c.synced {
		if oldest.Time.IsZero() || at.Before(oldest.Time) {
			oldest = report.OldestSync{Backend: p.own.Backend, With: p.other.Backend, Time: at, Every: c.cfg.Every}
		}
	}
	return oldest
}

// Run compares replicas until ctx ends. It compares all pairs periodically. It compares a pair sooner in two cases: the
// pair has not been compared since the node started, or its shared token ranges have changed since the last comparison.
func (c *Repairer) Run(ctx context.Context) {
	every := c.cfg.Every
	if every < 0 {
		every = 1<<63 - 1
	}
	all := time.NewTimer(every)
	defer all.Stop()
	fresh := time.NewTicker(newPairsEvery)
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
		case <-c.damaged:
			c.replaceDamaged(ctx, false)
			continue
		case <-c.asked:
		case <-all.C:
		}
		answered := c.pending.Load()
		c.replaceDamaged(ctx, answered > 0)
		for c.round(ctx, func(*task) bool { return true }) && ctx.Err() == nil { // there is more to repair
		}
		c.confirmDoubts(ctx)
		if answered > 0 {
			c.retryFailed(ctx)
		}
		c.pending.Add(-answered)
		all.Reset(every)
	}
}

// report applies change to a pair's report and returns a copy of the report.
func (c *Repairer) report(t *task, change func(*report.ComparisonReport)) report.ComparisonReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.reports[t.pair]
	if r == nil {
		r = &report.ComparisonReport{Backend: t.own.Backend, Group: t.own.Group, With: t.other.Backend, WithGroup: t.other.Group}
		c.reports[t.pair] = r
	}
	r.WithNode, r.Asked = t.node, c.pending.Load() > 0
	change(r)
	return *r
}
