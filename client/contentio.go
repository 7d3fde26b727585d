package client

import (
	"io"

	"github.com/foci-store/foci/internal/cluster/peer"
)

// part is a fetched range of content.
type part struct {
	b   []byte
	own *peer.Bodies // own owns the buffer behind b.
	err error
}

// fetching is a part that is being fetched. Calling forget detaches the fetch from the context.
type fetching struct {
	part   chan part
	forget func() bool
}

// fetched returns a part that needs no fetching.
func fetched(p part) fetching {
	ready := make(chan part, 1)
	ready <- p
	return fetching{ready, func() bool { return true }}
}

// Read implements [io.Reader]. It fails with Gone if the version is garbage-collected during the
// read. The bytes returned before that error are correct.
func (c *content) Read(p []byte) (int, error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	if err := c.wait(); err != nil {
		return 0, err
	}
	n := copy(p, c.now.b)
	c.now.b = c.now.b[n:]
	return n, nil
}

// wait blocks until there are bytes to read.
func (c *content) wait() error {
	for len(c.now.b) == 0 && c.err == nil {
		c.now.own.Release()
		c.now = part{}
		if c.err = c.advance(); c.err != nil {
			c.release()
		}
	}
	if len(c.now.b) == 0 {
		return c.err
	}
	return nil
}

// release releases all fetched buffers. Buffers that are still being fetched are left to the
// garbage collector.
func (c *content) release() {
	c.now.own.Release()
	c.now = part{}
	c.own.Release()
	c.own, c.pages, c.small = nil, nil, nil
	for _, f := range c.ahead {
		select {
		case p := <-f.part:
			p.own.Release()
		default:
		}
	}
	c.ahead = nil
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
		k, err := w.Write(c.now.b)
		n += int64(k)
		c.now.b = c.now.b[k:]
		if err != nil {
			return n, err
		}
	}
}

// Close ends the read; it never fails.
func (c *content) Close() error {
	if c.end != nil {
		c.end()
	}
	if c.reading.TryLock() { // If a read holds the lock, the canceled context ends that read.
		defer c.reading.Unlock()
		c.err = errObjectClosed
		c.release()
	}
	return nil
}
