package coder

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
)

// pollEvery is the interval at which Run looks for backends that the node has opened or closed.
const pollEvery = time.Second

// Host is the node that a [Coder] runs on. Its methods may be called concurrently.
type Host interface {
	// Layout returns the node's current layout, or nil if it has none yet.
	Layout() *layout.Snapshot
	// Peer returns the node's mesh peer.
	Peer() *peer.Peer
	// Own calls f for each backend whose records may be changed. Own skips all backends while the node's layout may have diverged.
	Own(f func(*layout.Backend, *store.Backend))
	// Lost returns an error if a local backend has lost data.
	Lost(id foci.BackendID) error
	// Propose commits the given layout. It fails if another layout was committed first.
	Propose(ctx context.Context, next *layout.Layout) error
	// Rate returns the limit for the work of one backend in bytes per second, or 0 if there is none.
	Rate() int64
}

// Coder converts the records of one node's backends.
type Coder struct {
	host Host
	log  *slog.Logger

	shrunk, expanded, rebuilt, decoded, codedWrites, fallbackWrites atomic.Uint64

	spreading atomic.Int64  // spreading counts the running calls of Spread.
	recoding  chan struct{} // recoding has an element for each batch that a recoder is converting.

	mu      sync.Mutex
	workers map[foci.BackendID]*worker // guarded by mu
	stalls  map[foci.BackendID]*stalls // guarded by mu
}

// Totals counts a node's work on coded records since the node started.
type Totals struct {
	Shrunk, Expanded, Rebuilt uint64 // These fields count the records whose form the node has changed.
	Decoded                   uint64 // Decoded counts the reads that the node has served from the shards of other replicas.
	// CodedWrites and FallbackWrites count the chunks that the node has stored for clients, as shards and as full copies.
	CodedWrites, FallbackWrites uint64
}

// Backlog describes the work that a backend has left in one bucket.
type Backlog struct {
	Scanning       bool  // Scanning reports that the other fields are incomplete.
	Records, Bytes int64 // Records counts the full copies to shrink or the shards to convert, and Bytes is their size after compression.
	Lost           int64 // Lost counts the records that are needed and cannot be decoded at the moment.
	// Missing counts the stubs that stand for missing shards and that the coder has to replace, including those of lost
	// records. The backend may have further stubs that no reader needs, such as those of freed chunks, until compaction
	// drops them.
	Missing int64
	// isPartial reports that Missing omits some stubs: those of a running move, or those with an unreadable header.
	isPartial bool
}

func (b Backlog) plus(o Backlog) Backlog {
	b.Records, b.Bytes, b.Lost, b.Missing = b.Records+o.Records, b.Bytes+o.Bytes, b.Lost+o.Lost, b.Missing+o.Missing
	return b
}

// BacklogOf returns a bucket's part of the result of [Coder.Backlog]. For [layout.DefaultBucket], it returns the sum of all followers.
func BacklogOf(l *layout.Snapshot, all map[string]Backlog, bucket string) Backlog {
	own, entry := all[bucket], all[l.SubjectOf(bucket)]
	own.Scanning, own.isPartial = entry.Scanning, entry.isPartial
	if bucket == layout.DefaultBucket {
		for name, b := range all {
			if l.IsFollower(name) {
				own = own.plus(b)
			}
		}
	}
	return own
}

// MissingShards returns how many of a backend's missing stubs have to be replaced, given its backlogs. If a backlog is incomplete,
// every stub counts.
func MissingShards(stubs int64, backlogs ...Backlog) int64 {
	var needed int64
	for _, b := range backlogs {
		if b.Scanning || b.isPartial {
			return stubs
		}
		needed += b.Missing
	}
	return min(stubs, needed)
}

// New returns a Coder that does nothing until Run is called.
func New(host Host, log *slog.Logger) *Coder {
	return &Coder{
		host: host, log: log, recoding: make(chan struct{}, maxRecodeBatches),
		workers: map[foci.BackendID]*worker{}, stalls: map[foci.BackendID]*stalls{},
	}
}

// Totals returns the node's counters.
func (c *Coder) Totals() Totals {
	return Totals{c.shrunk.Load(), c.expanded.Load(), c.rebuilt.Load(), c.decoded.Load(), c.codedWrites.Load(), c.fallbackWrites.Load()}
}

// Backlog returns a backend's remaining work by bucket. It has an element for each coded entry of the layout; see [BacklogOf].
func (c *Coder) Backlog(id foci.BackendID) map[string]Backlog {
	l := c.host.Layout()
	if l == nil {
		return nil
	}
	c.mu.Lock()
	w := c.workers[id]
	c.mu.Unlock()
	all, scanned := map[string]Backlog{}, false
	isPartial := l.MoveTo(id) != nil
	if w != nil {
		all, scanned = w.queue.backlog(stampOf(l, id, l.CodedBuckets()))
		isPartial = isPartial || w.queue.hasUnreadableStubs()
	}
	for _, name := range l.CodedBuckets() {
		backlog := all[name]
		backlog.Scanning, backlog.isPartial = !scanned, isPartial
		all[name] = backlog
	}
	if w != nil {
		if r := w.recoder.Load(); r != nil {
			r.addBacklog(all)
		}
	}
	return all
}

// Wake makes every backend try its waiting records again. Call it when the layout changes or a node becomes reachable.
func (c *Coder) Wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.workers {
		w.hurry.Store(true)
		w.signal()
	}
}

// Run converts records until ctx ends.
func (c *Coder) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	poll := time.NewTicker(pollEvery)
	defer poll.Stop()
	for {
		c.host.Own(func(lb *layout.Backend, b *store.Backend) {
			c.mu.Lock()
			defer c.mu.Unlock()
			if w := c.workers[lb.ID]; w == nil || w.b != b {
				w = newWorker(c, b)
				c.workers[lb.ID] = w
				running.Go(func() { w.run(ctx) })
			}
		})
		select {
		case <-ctx.Done():
			return
		case <-poll.C:
		}
	}
}

// newConverter returns a converter for a backend. All converters of one backend share the same stalls, which pause
// conversions while the disk refuses writes. The caller must hold c.mu.
func (c *Coder) newConverter(b *store.Backend) converter {
	if c.stalls[b.ID()] == nil {
		c.stalls[b.ID()] = new(stalls)
	}
	d := b.Device()
	return converter{c: c, b: b, pace: d.NewTask(pace.Normal, c.host.Rate), reading: d.NewTask(pace.Normal, nil), stalls: c.stalls[b.ID()]}
}

// isCurrent reports whether a worker's backend is still the one that the node serves. A refill may replace it.
func (c *Coder) isCurrent(w *worker) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.workers[w.b.ID()] != w {
		return false
	}
	if c.host.Layout().Backend(w.b.ID()) == nil {
		delete(c.workers, w.b.ID())
		delete(c.stalls, w.b.ID())
		return false
	}
	return true
}
