package client

import (
	"cmp"
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/paging"
	"github.com/foci-store/foci/internal/core/quorum"
)

// content is a reader for a range of an object whose version has already been looked up. It carries out the steps of a
// [paging.Reader] and fetches a few chunks ahead. One goroutine may read it while another closes it.
//
// The reader owns the buffers that it has fetched. It releases each buffer when the next one is read, at the end, and
// when it is closed.
type content struct {
	s      *Session
	ctx    context.Context
	cancel context.CancelFunc
	name   foci.Name
	found  quorum.Found
	// versionID identifies the version that is being read. It is empty if the content is a part of an upload.
	versionID VersionID

	// pages is nil if the bytes came with the version query.
	pages *paging.Reader
	// inlineData holds the unread bytes that came with the version query.
	inlineData []byte
	// lastListed caches the most recently listed span of the object's log, which all readers of an Object share. It may
	// be nil.
	lastListed *atomic.Pointer[paging.Listed]
	// buffers holds the pooled buffer that the pages or inlineData field refers to. It is nil if that
	// buffer is not pooled.
	buffers *peer.Bodies

	// prefetched holds the next parts in order. The part that is currently being read is kept
	// separately, in the current field.
	prefetched []pendingPart
	current    part
	err        error
	// readAhead limits the length of prefetched. It is zero until the first chunk is fetched.
	readAhead int
	// borrowed lets prefetched grow beyond readAhead. It is nil until the reader has had to wait for the replicas'
	// disks.
	borrowed *borrowedParts

	reading sync.Mutex // reading is the lock that is held while a part is read.
}

// readAheadWindow is how many parts of a download are fetched at a time. The limit keeps a process well
// under 64 MiB. When several route tables are used together, each table gets this many parts, so
// that no table is idle.
const readAheadWindow = 2

// begin prepares to read length bytes from offset, and completes the object's info. Unless the content came with the
// version query, begin lists the object's log first, so a changed or destroyed object is noticed before any byte is
// returned. The content reader takes over the caller's reference on the inline argument, which holds the bytes that
// came with the version query.
func (c *content) begin(ctx context.Context, info *Info, inline *peer.Bodies, offset, length int64) error {
	f := &c.found
	c.buffers = inline
	if isInlineContent(f) {
		c.ctx = ctx // nothing is fetched, so Close has nothing to cancel
		return cmp.Or(info.describe(&f.Entry, f.Meta), c.s.checkReadable(info.Encryption), c.beginInline(offset, length))
	}
	c.ctx, c.cancel = context.WithCancel(ctx)
	var prefetch uint32
	if offset == 0 { // With a nonzero offset, the first records may lie outside the requested range.
		prefetch = paging.Prefetch(paging.Default(), length)
	}
	snapshot, err := c.s.scan(c.ctx, c.name, f, prefetch, &c.buffers)
	if err != nil {
		return err
	}
	c.beginPages(snapshot, offset, length, nil)
	return cmp.Or(info.describeSnapshot(snapshot), c.s.checkReadable(info.Encryption), c.s.describeAppends(c.ctx, info, f))
}

// isInlineContent reports whether the version query has returned the content itself, and not a manifest or a compressed payload.
func isInlineContent(f *quorum.Found) bool {
	return f.Inline && !f.Entry.Manifest && !f.Entry.IsCompressed()
}

// beginInline prepares to read from the bytes that came with the version query.
func (c *content) beginInline(offset, length int64) error {
	b := c.found.Payload
	if int64(len(b)) < offset+length {
		return foci.Errorf(foci.Gone, "the content ends %d bytes early", offset+length-int64(len(b)))
	}
	c.inlineData = b[offset : offset+length]
	return nil
}

// beginPages prepares to read from a snapshot.
func (c *content) beginPages(snapshot *paging.Snapshot, offset, length int64, cached *paging.Listed) {
	r := snapshot.Reader(offset, length, c.groups(), cached)
	c.pages = &r
}

func (c *content) groups() int { return len(c.s.client.layout.Load().GroupsOf(c.name.Bucket)) }

// advance gets the next part. It fails once the context has ended, even if a part is
// ready, so that a closed object returns nothing.
func (c *content) advance() error {
	if c.ctx.Err() != nil {
		return c.canceledError()
	}
	err := c.await()
	if kind := foci.KindOf(err); err != nil && c.ctx.Err() != nil && (kind == foci.Canceled || kind == foci.NoQuorum) {
		return c.canceledError()
	}
	return err
}

// canceledError returns the error for a read after the context has ended.
func (c *content) canceledError() error {
	why := context.Cause(c.ctx)
	if why == errObjectClosed {
		return why
	}
	return foci.Errorf(foci.Canceled, "the read was canceled: %w", why)
}

// await waits for the next part and starts fetching the parts after it.
func (c *content) await() error {
	if c.pages == nil {
		if len(c.inlineData) == 0 {
			return io.EOF
		}
		c.buffers.Hold()
		c.current, c.inlineData = part{b: c.inlineData, buffers: c.buffers}, nil
		return nil
	}
	if err := c.plan(); err != nil {
		return err
	}
	if len(c.prefetched) == 0 {
		return io.EOF
	}
	if c.borrowed.count() > 0 && len(c.prefetched[len(c.prefetched)-1].part) > 0 { // The reader is slower than the disks.
		c.borrowed.shrink(1)
	}
	began := time.Now()
	select {
	case p := <-c.prefetched[0].part:
		if isFull := len(c.prefetched) >= c.readAhead+c.borrowed.count(); isFull && c.readAhead > 0 && time.Since(began) >= diskWait {
			c.borrow()
		}
		c.prefetched[0].detach()
		c.prefetched = c.prefetched[1:]
		c.current = p
		if foci.KindOf(p.err) == foci.Gone {
			return c.explainGone(p.err)
		}
		return p.err
	case <-c.ctx.Done():
		return c.canceledError()
	}
}

// plan asks the [paging.Reader] what to fetch next, and starts those fetches until the read-ahead
// queue is full. Fetching a page of the log blocks, so plan does that only when the queue is empty.
func (c *content) plan() error {
	for len(c.prefetched) < cmp.Or(c.readAhead, c.s.client.readAhead)+c.borrowed.count() {
		step, err := c.pages.Next()
		switch {
		case err != nil:
			return err
		case step.Do == paging.Deliver:
			c.buffers.Hold()
			c.prefetched = append(c.prefetched, fetched(part{b: step.Data, buffers: c.buffers}))
		case step.Do == paging.FetchChunk:
			if c.readAhead == 0 {
				c.readAhead = c.s.client.readAheadFor(c.name)
			}
			c.prefetched = append(c.prefetched, c.s.fetchChunk(c.ctx, c.name, step.Chunk))
		case step.Do == paging.Decompress:
			c.prefetched = append(c.prefetched, c.decompress(step.Compressed))
		case step.Do == paging.End, len(c.prefetched) > 0:
			return nil
		default:
			if err := c.fetchPage(); err != nil {
				return err
			}
		}
	}
	return nil
}

// fetchPage sends the reader's request and passes the reply to the reader.
func (c *content) fetchPage() error {
	buffers := new(peer.Bodies)
	reply, body, err := c.s.fetch(c.ctx, c.name, c.pages.Request(), buffers)
	if err != nil {
		return err
	}
	c.pages.SetGroups(c.groups())
	kept, err := c.pages.Add(reply, body)
	if kept {
		buffers, c.buffers = c.buffers, buffers
	}
	buffers.Release()
	if l := c.pages.Listed(); l != nil && c.lastListed != nil {
		c.lastListed.Store(l)
	}
	return err
}
