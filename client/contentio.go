package client

import (
	"io"

	"github.com/foci-store/foci/internal/cluster/peer"
)

// part is a fetched range of content.
type part struct {
	b       []byte
	more    [][]byte     // more holds the bytes that follow b, if the range came from several shards.
	buffers *peer.Bodies // buffers owns the buffers behind b and more.
	err     error
}

// pendingPart is a part that is being fetched. Call detach once the part has arrived, to remove the
// context's cancellation hook.
type pendingPart struct {
	part   chan part
	detach func() bool
}

// fetched wraps bytes that are already in memory as a completed part.
func fetched(p part) pendingPart {
	ready := make(chan part, 1)
	ready <- p
	return pendingPart{ready, func() bool { return true }}
}

// fetchInBackground returns a part that a new goroutine fetches.
func fetchInBackground(fetch func() part) pendingPart {
	done := make(chan part, 1)
	go func() { done <- fetch() }()
	return pendingPart{done, func() bool { return true }}
}

// Read implements [io.Reader]. It fails with Gone if the version is garbage-collected during the
// read, and with Corrupt if a part of an existing version is lost. The bytes returned before an error are correct.
func (c *content) Read(p []byte) (int, error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	if err := c.wait(); err != nil {
		return 0, err
	}
	n := copy(p, c.current.b)
	c.current.b = c.current.b[n:]
	return n, nil
}

// wait blocks until there are bytes to read.
func (c *content) wait() error {
	for len(c.current.b) == 0 && c.err == nil {
		if more := c.current.more; len(more) > 0 {
			c.current.b, c.current.more = more[0], more[1:]
			continue
		}
		c.current.buffers.Release()
		c.current = part{}
		if c.err = c.advance(); c.err != nil {
			c.release()
		}
	}
	if len(c.current.b) == 0 {
		return c.err
	}
	return nil
}

// release releases all fetched buffers. Buffers that are still being fetched are left to the
// garbage collector.
func (c *content) release() {
	c.current.buffers.Release()
	c.current = part{}
	c.buffers.Release()
	c.buffers, c.pages, c.inlineData = nil, nil, nil
	for _, f := range c.prefetched {
		select {
		case p := <-f.part:
			p.buffers.Release()
		default:
		}
	}
	c.prefetched = nil
	c.borrowed.shrink(c.borrowed.count())
}

// WriteTo writes the rest of the content to w.
func (c *content) WriteTo(w io.Writer) (n int64, err error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	for {
		if err := c.wait(); err == io.EOF {
			return n, nil
		} else if err != nil {
			return n, err
		}
		k, err := w.Write(c.current.b)
		n += int64(k)
		c.current.b = c.current.b[k:]
		if err != nil {
			return n, err
		}
	}
}

// Close ends the read; it never fails.
func (c *content) Close() error {
	if c.cancel != nil {
		c.cancel()
	}
	if c.reading.TryLock() { // If a read holds the lock, the canceled context ends that read.
		defer c.reading.Unlock()
		c.err = errObjectClosed
		c.release()
	}
	return nil
}
