package volume

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// fetchAlign is the granularity of a fetch. Replicas read and verify content in units of this size.
	fetchAlign = 64 << 10
	// spanOverhead estimates the memory of a span besides its content.
	spanOverhead = 384
	// Read-ahead pauses while the fetches in progress exceed maxPendingSpans or maxPendingBytes.
	maxPendingSpans = 24
	maxPendingBytes = 48 << 20
)

// span is a range of a block that is cached or being fetched. The cache, the fetch and each reader
// hold a reference, and the last release frees the buffer for the next fetch.
type span struct {
	block fsformat.BlockID
	// start and end are the requested range. The block may end earlier.
	start, end int
	refs       atomic.Int32

	done   chan struct{} // done is closed when status and data are set.
	status mount.Status
	data   []byte
	buffer *buffer.Buffer // buffer holds data. It is nil if data is shared with the machine.
	// fromDisk reports that data comes from the disk cache, whose copy may end before the block does.
	fromDisk bool

	// The fields cached and cost are guarded by the cache's mutex. cost is zero until the span has its data.
	cached bool
	cost   int64
}

func (s *span) release() {
	if s.refs.Add(-1) == 0 {
		s.buffer.Free()
	}
}

// blockCache holds ranges of blocks, and evicts the least recently used block. Blocks are immutable,
// so an entry never becomes stale.
type blockCache struct {
	limit int64
	// wholeBlocks makes every span cover its block. It is set before the first read if the store cannot read ranges.
	wholeBlocks bool

	mu           sync.Mutex // guards the fields below
	blocks       *simplelru.LRU[fsformat.BlockID, []*span]
	bytes        int64
	pendingSpans int
	pendingBytes int
	hits, misses uint64
}

func newBlockCache(limit int64) *blockCache {
	c := &blockCache{limit: limit}
	// NewLRU fails only for a size that is not positive. The limit is in bytes, so trim enforces it.
	c.blocks, _ = simplelru.NewLRU(math.MaxInt, func(_ fsformat.BlockID, spans []*span) {
		for _, s := range spans {
			c.evict(s)
		}
	})
	return c
}

// acquire returns a span that contains the start of a range. The caller must release the span. If isNew is true, the
// caller must fetch the span and call complete.
func (c *blockCache) acquire(block fsformat.BlockID, start, end int) (s *span, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s, isNew = c.findOrInsert(block, start, end); isNew {
		c.misses++
	} else {
		c.hits++
	}
	s.refs.Add(1)
	return s, isNew
}

// reserve is like acquire, but for read-ahead. The caller gets no reference of its own, and the span is nil if too many
// fetches are in progress.
func (c *blockCache) reserve(block fsformat.BlockID, start, end int) (s *span, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pendingSpans >= maxPendingSpans || c.pendingBytes >= maxPendingBytes {
		return nil, false
	}
	return c.findOrInsert(block, start, end)
}

// findOrInsert returns the span that contains start. A new span does not overlap any other.
func (c *blockCache) findOrInsert(block fsformat.BlockID, start, end int) (*span, bool) {
	from, to := start/fetchAlign*fetchAlign, (end+fetchAlign-1)/fetchAlign*fetchAlign
	if from == 0 && to > fetchAlign {
		to = max(to, wire.MaxInline) // A block up to this size then arrives in one round trip instead of two.
	}
	if c.wholeBlocks {
		from, to = 0, max(to, fsformat.MaxBlockSize)
	}
	spans, _ := c.blocks.Get(block)
	for _, s := range spans {
		switch {
		case s.end <= start:
			from = max(from, s.end)
		case s.start > start:
			to = min(to, s.start)
		default:
			return s, false
		}
	}
	s := &span{block: block, start: from, end: to, done: make(chan struct{}), cached: true}
	s.refs.Store(2) // for the cache and the fetch
	c.blocks.Add(block, append(spans, s))
	c.pendingSpans++
	c.pendingBytes += to - from
	return s, true
}

// complete ends the fetch of a span. A failure is not cached.
func (c *blockCache) complete(s *span, data *buffer.Buffer, status mount.Status) {
	defer s.release()
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.status = status; status == mount.OK {
		s.data, s.buffer = data.B, data
	}
	close(s.done)
	c.pendingSpans--
	c.pendingBytes -= s.end - s.start
	switch {
	case !s.cached:
	case status == mount.OK:
		c.charge(s)
	default:
		spans, _ := c.blocks.Peek(s.block)
		if len(spans) == 1 {
			c.blocks.Remove(s.block)
			return
		}
		c.blocks.Add(s.block, slices.DeleteFunc(spans, func(other *span) bool { return other == s }))
		c.evict(s)
	}
}

// add inserts a whole block. The cache keeps data, which must not change any more.
func (c *blockCache) add(block fsformat.BlockID, data []byte) {
	s := &span{block: block, end: len(data), done: make(chan struct{}), status: mount.OK, data: data, cached: true}
	s.refs.Store(1)
	close(s.done)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks.Remove(block)
	c.blocks.Add(block, []*span{s})
	c.charge(s)
}

// charge counts the memory of a span, and evicts blocks until the cache is within its limit.
func (c *blockCache) charge(s *span) {
	s.cost = int64(cap(s.data)) + spanOverhead
	c.bytes += s.cost
	for c.bytes > c.limit {
		c.blocks.RemoveOldest()
	}
}

// evict drops the cache's reference to a span that is no longer listed.
func (c *blockCache) evict(s *span) {
	s.cached = false
	c.bytes -= s.cost
	s.release()
}

func (c *blockCache) remove(block fsformat.BlockID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks.Remove(block)
}

func (c *blockCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks.Purge()
}

func (c *blockCache) stats() (bytes int64, hits, misses uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes, c.hits, c.misses
}
