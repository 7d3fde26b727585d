package diskcache

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
)

const (
	// DefaultSize and MinSize are the default and the smallest value of Options.Size.
	DefaultSize, MinSize = 10 << 30, 16 << 20
	// MaxQueued limits the memory of the content that waits to be written.
	MaxQueued = 64 << 20
	// maxWrites limits the number of those writes.
	maxWrites = 4096

	// defaultPatience is the default of Options.Patience.
	defaultPatience = time.Second
	// maxStrikes limits how long a slow disk is avoided, in units of Options.Patience.
	maxStrikes = 30
	// diskTimeout is how long Open, Store and Close wait for the disk, in units of Options.Patience.
	diskTimeout = 30
	// warnInterval is the minimum time between two log messages.
	warnInterval = time.Minute
)

// EncryptedWarning is the log message of a mount that leaves encrypted content out of its cache.
const EncryptedWarning = "the disk cache leaves out encrypted content; to cache it as plaintext, mount with --disk-cache-encrypted"

var (
	errDamaged = errors.New("an entry is damaged")
	errSlow    = errors.New("the disk does not respond in time")
)

// Options configure a Cache. The zero value of each field except Dir selects its default.
type Options struct {
	// Dir is the directory in which the cache creates a private directory for the process's user.
	Dir string
	// Size limits the disk space, in bytes.
	Size int64
	// Encrypted allows content that is encrypted in the cluster. The cache holds such content as plaintext.
	Encrypted bool
	// Patience is how long a read waits for the disk.
	Patience time.Duration
	Logger   *slog.Logger
}

// Stats holds the counters and gauges of a cache. All but UsedBytes describe only this process.
type Stats struct {
	// UsedBytes is the disk space that all entries used at the time of this process's last write. LimitBytes is
	// Options.Size.
	UsedBytes, LimitBytes int64
	// Hits and Misses count ranges, and HitBytes counts the content of the hits.
	Hits, Misses, HitBytes int64
	// WrittenBytes counts the content that was added, and DroppedBytes the content that could not be added.
	WrittenBytes, DroppedBytes int64
	EvictedBytes               int64
	// Errors counts damaged entries and failed operations. Timeouts counts the reads that gave up on the disk.
	Errors, Timeouts int64
}

// disk performs the I/O of a cache. Its methods may block for any time.
type disk interface {
	// prepare creates the directory, and returns its path without symbolic links. An error of the kind foci.Invalid
	// means that the configuration is wrong.
	prepare() (path string, err error)
	// read returns the intact content that begins at the start offset and extends no further than the end offset. The
	// result is nil if there is no such content. Together with an error, read may return the content before the damage.
	read(key *Key, start, end int) (*buffer.Buffer, error)
	// write makes room for the data and stores it. Without data, write only enforces the size limit.
	write(ctx context.Context, key *Key, start int, data []byte) (occupancy, error)
}

// occupancy describes the disk after a write.
type occupancy struct {
	known   bool  // known reports whether the other fields are set. A write may fail before it sets them.
	used    int64 // used is the space of all entries.
	room    int64 // room is the space available for entries, given the size limit and the disk's other files.
	evicted int64
}

// Cache is a disk cache. It is safe for concurrent use, and several processes of one user may share its directory.
type Cache struct {
	opts   Options
	disk   disk
	writes chan write
	ctx    context.Context // ctx ends when the writer must stop.
	stop   context.CancelFunc
	ended  chan struct{} // ended is closed when the writer has stopped.

	mu      sync.Mutex // guards the fields below
	stats   Stats
	room    int64     // room is the last known occupancy.room.
	queued  int       // queued is the size of the data in writes.
	overdue int       // overdue counts the abandoned reads that still wait for the disk.
	strikes int       // strikes counts how often the disk has been slow since it last served a cache hit within the time limit.
	resume  time.Time // resume is when reads use the disk again.
	warned  time.Time
}

// write is a request to the writer.
type write struct {
	key    Key
	start  int
	data   *buffer.Buffer
	result chan error // result is nil for a background write.
}

// Open opens or creates a cache. It fails if the directory is unsafe or not permitted. A full, read-only or failing
// disk is only logged, because the disk may recover.
func Open(o Options) (*Cache, error) {
	if o.Size = cmp.Or(o.Size, DefaultSize); o.Size < MinSize {
		return nil, foci.Errorf(foci.Invalid, "disk cache size %d: want at least %d bytes, or 0 for the default", o.Size, MinSize)
	}
	d, err := newDisk(o.Dir, usable(o.Size))
	if err != nil {
		return nil, err
	}
	return open(d, o)
}

func open(d disk, o Options) (*Cache, error) {
	o.Patience = cmp.Or(o.Patience, defaultPatience)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	c := &Cache{opts: o, disk: d, writes: make(chan write, maxWrites), ended: make(chan struct{}), stats: Stats{LimitBytes: o.Size}}
	c.room = usable(o.Size)
	var path string
	prepared := make(chan error, 1)
	go func() {
		var err error
		path, err = d.prepare()
		prepared <- err
	}()
	switch err := c.await(context.Background(), prepared); {
	case err == nil:
		c.opts.Dir = path
	case foci.KindOf(err) == foci.Invalid:
		return nil, err
	default:
		c.failed(err)
	}
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.writes <- write{data: buffer.Of(nil)} // The size limit may be lower than at the last start.
	go c.writeAll()
	return c, nil
}

// usable returns the share of a size limit that is left for entries. The directories take the rest.
func usable(size int64) int64 { return size - size/64 - (shards+2)*diskBlock }

// Dir returns the cache's directory.
func (c *Cache) Dir() string { return c.opts.Dir }

// Admits reports whether content may be cached. A nil cache admits nothing.
func (c *Cache) Admits(encrypted bool) bool { return c != nil && (c.opts.Encrypted || !encrypted) }

// Stats returns the current statistics.
func (c *Cache) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}

// Get returns the content that begins at the start offset, or nil after a miss. The result extends at least to the need
// offset and at most to the end offset. If it stops before the end offset, the key might still have more content. The
// caller owns the buffer.
func (c *Cache) Get(key Key, start, need, end int) *buffer.Buffer {
	var data *buffer.Buffer
	if isRange(start, end) && c.responsive() {
		data = c.read(&key, start, end)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if data == nil || start+len(data.B) < need {
		data.Free()
		c.stats.Misses++
		return nil
	}
	c.strikes = 0
	c.stats.Hits++
	c.stats.HitBytes += int64(len(data.B))
	return data
}

// Label returns a small entry that describes other content, or nil. Unlike content, a label may be replaced with
// [Cache.Put], and any label that was ever stored under the key may be returned. Only a miss is counted.
func (c *Cache) Label(key Key) []byte {
	if c.responsive() {
		if data := c.read(&key, 0, SlotSize); data != nil {
			defer data.Free()
			return slices.Clone(data.B)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stats.Misses++
	return nil
}

func isRange(start, end int) bool {
	return start >= 0 && start%SlotSize == 0 && start < end && end <= MaxEntry
}

func (c *Cache) responsive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.overdue == 0 && !time.Now().Before(c.resume)
}

// read reads on another goroutine, because a system call that waits for a disk cannot be interrupted.
func (c *Cache) read(key *Key, start, end int) *buffer.Buffer {
	result := make(chan *buffer.Buffer, 1)
	go func() {
		data, err := c.disk.read(key, start, end)
		if err != nil {
			c.failed(err)
		}
		result <- data
	}()
	timeout := time.NewTimer(c.opts.Patience)
	defer timeout.Stop()
	select {
	case data := <-result:
		return data
	case <-timeout.C:
		c.abandon(result)
		return nil
	}
}

// abandon makes reads avoid the disk until a slow read has ended. If the disk is slow repeatedly, reads avoid it longer.
func (c *Cache) abandon(result <-chan *buffer.Buffer) {
	c.mu.Lock()
	c.overdue++
	c.stats.Timeouts++
	c.mu.Unlock()
	c.warn(errSlow)
	go func() {
		(<-result).Free()
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.overdue--; c.overdue == 0 {
			c.resume = time.Now().Add(time.Duration(c.strikes) * c.opts.Patience)
			c.strikes = min(2*c.strikes+1, maxStrikes)
		}
	}()
}

// Put adds a copy of the content from start on, in the background. It drops the content if the disk lags behind.
func (c *Cache) Put(key Key, start int, data []byte) {
	if !isRange(start, start+len(data)) {
		return
	}
	if c.reserve(len(data)) <= MaxQueued {
		select {
		case c.writes <- write{key: key, start: start, data: clone(data)}:
			return
		default:
		}
	}
	c.settle(len(data), false)
}

// Store is like [Cache.Put], but waits until the content is written.
func (c *Cache) Store(ctx context.Context, key Key, start int, data []byte) error {
	if !isRange(start, start+len(data)) {
		return foci.Errorf(foci.Invalid, "%d bytes at offset %d do not fit into an entry of the disk cache", len(data), start)
	}
	return c.submit(ctx, write{key: key, start: start, data: clone(data)})
}

func clone(data []byte) *buffer.Buffer {
	b := buffer.Tight(len(data))
	copy(b.B, data)
	return b
}

// submit queues a write and waits for its result.
func (c *Cache) submit(ctx context.Context, w write) error {
	ctx, cancel := context.WithTimeoutCause(ctx, diskTimeout*c.opts.Patience, errSlow)
	defer cancel()
	w.result = make(chan error, 1)
	size := len(w.data.B)
	c.reserve(size)
	select {
	case c.writes <- w:
		return c.await(ctx, w.result)
	case <-ctx.Done():
		c.settle(size, false)
		return context.Cause(ctx)
	}
}

// await waits for the result of an operation on the disk.
func (c *Cache) await(ctx context.Context, result <-chan error) error {
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-c.ended:
		return foci.Errorf(foci.Closed, "the disk cache is closed")
	case <-time.After(diskTimeout * c.opts.Patience):
		return errSlow
	}
}

// reserve counts data as queued until the settle method is called, and returns the size of the queue.
func (c *Cache) reserve(size int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queued += size
	return c.queued
}

func (c *Cache) settle(size int, written bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queued -= size
	if written {
		c.stats.WrittenBytes += int64(size)
	} else {
		c.stats.DroppedBytes += int64(size)
	}
}

func (c *Cache) writeAll() {
	defer close(c.ended)
	for c.ctx.Err() == nil {
		select {
		case w := <-c.writes:
			c.perform(&w)
		case <-c.ctx.Done():
		}
	}
}

func (c *Cache) perform(w *write) {
	o, err := c.disk.write(c.ctx, &w.key, w.start, w.data.B)
	c.mu.Lock()
	c.stats.EvictedBytes += o.evicted
	if o.known {
		c.stats.UsedBytes, c.room = o.used, o.room
	}
	c.mu.Unlock()
	c.settle(len(w.data.B), err == nil)
	w.data.Free()
	if err != nil && c.ctx.Err() == nil {
		c.failed(err)
	}
	if w.result != nil {
		w.result <- err
	}
}

// Flush waits until the writer has handled all earlier calls of [Cache.Put].
func (c *Cache) Flush(ctx context.Context) error { return c.submit(ctx, write{data: buffer.Of(nil)}) }

// Close writes the queued content, unless that takes several seconds. It does nothing on a nil cache.
func (c *Cache) Close() {
	if c == nil {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, 5*c.opts.Patience)
	defer cancel()
	_ = c.Flush(ctx) // The writer has logged any failure.
	c.stop()
	select {
	case <-c.ended:
	case <-time.After(c.opts.Patience):
	}
}

func (c *Cache) failed(err error) {
	c.mu.Lock()
	c.stats.Errors++
	c.mu.Unlock()
	c.warn(err)
}

// warn logs a failure, unless another one was logged recently.
func (c *Cache) warn(err error) {
	c.mu.Lock()
	due := time.Since(c.warned) >= warnInterval
	if due {
		c.warned = time.Now()
	}
	c.mu.Unlock()
	if due {
		c.opts.Logger.Warn("the disk cache has a problem, so some reads use the cluster", "dir", c.opts.Dir, "err", err)
	}
}
