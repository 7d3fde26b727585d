package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// window is the number of bytes that a connection buffers in each direction.
const window = 256 << 10

// pipe is one direction of a connection.
type pipe struct {
	mu      sync.Mutex
	changed sync.Cond
	data    bytes.Buffer
	latency *atomic.Int64
	arrival time.Time // arrival is when the buffered data becomes readable.

	reader, writer end
	isWriting      bool // isWriting keeps the bytes of concurrent writes apart.
	isReset        bool // isReset reports that a write has reached the closed reader.
	isCut          bool // isCut reports that nothing crosses the pipe; see [Host.Partition].
}

// end is the reading or the writing end of a pipe.
type end struct {
	isClosed bool
	deadline time.Time
	timer    *time.Timer // timer wakes the pipe's goroutines at the deadline.
}

func newPipe(f *fabric) *pipe {
	p := &pipe{latency: &f.latency}
	p.changed.L = &p.mu
	return p
}

// update calls f under the lock, and wakes the goroutines that wait for the pipe.
func (p *pipe) update(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
	p.changed.Broadcast()
}

func (p *pipe) setDeadline(e *end, t time.Time) {
	p.update(func() { e.deadline = t })
}

// wait waits for a change of the pipe, for the deadline of e, or until a time that may be zero. The caller holds the lock.
func (p *pipe) wait(e *end, until time.Time) {
	if until.IsZero() || !e.deadline.IsZero() && e.deadline.Before(until) {
		until = e.deadline
	}
	switch {
	case until.IsZero():
	case e.timer == nil:
		e.timer = time.AfterFunc(time.Until(until), func() { p.update(func() {}) })
	default:
		e.timer.Reset(time.Until(until))
	}
	p.changed.Wait()
}

// check returns the error of a read or write at e, or nil.
func (e *end) check() error {
	switch {
	case e.isClosed:
		return net.ErrClosed
	case !e.deadline.IsZero() && !time.Now().Before(e.deadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}

func (p *pipe) read(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		if err := p.reader.check(); err != nil {
			return 0, err
		}
		if p.isCut {
			p.wait(&p.reader, time.Time{})
			continue
		}
		// A full pipe is readable without latency. Its blocked writer may hold a sync.Mutex, as in crypto/tls. A
		// goroutine that waits for that mutex stops the simulated clock, so the latency would never pass.
		if n := p.data.Len(); n > 0 && n < window && time.Now().Before(p.arrival) {
			p.wait(&p.reader, p.arrival)
			continue
		}
		if p.data.Len() > 0 || len(b) == 0 {
			p.changed.Broadcast()
			return p.data.Read(b)
		}
		if p.writer.isClosed {
			return 0, io.EOF
		}
		p.wait(&p.reader, time.Time{})
	}
}

func (p *pipe) write(b []byte) (n int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.isWriting {
		p.changed.Wait()
	}
	p.isWriting = true
	defer func() {
		p.isWriting = false
		p.changed.Broadcast()
	}()
	for {
		if err := p.writer.check(); err != nil {
			return n, err
		}
		if p.isCut { // Ignore the window, because a blocked writer that holds a sync.Mutex would stop the simulated clock.
			p.data.Write(b[n:])
			return len(b), nil
		}
		if p.reader.isClosed {
			// As in TCP, only the reply to a write reveals that the other end is closed. A client that sends a request
			// can therefore still read a refusal that the server has sent before it closed the connection.
			if !p.isReset && n == 0 {
				p.isReset = true
				return len(b), nil
			}
			return n, os.NewSyscallError("write", syscall.EPIPE)
		}
		if p.data.Len() == 0 && n == 0 {
			p.arrival = time.Now().Add(time.Duration(p.latency.Load()))
		}
		fits := min(len(b)-n, window-p.data.Len())
		p.data.Write(b[n : n+fits])
		n += fits
		if n == len(b) {
			return n, nil
		}
		if fits > 0 {
			p.changed.Broadcast()
		}
		p.wait(&p.writer, time.Time{})
	}
}

// conn is one end of a connection.
type conn struct {
	fabric        *fabric
	host          *Host // host is nil for a connection that only reports its addresses.
	in, out       *pipe
	local, remote net.Addr
}

func newConns(f *fabric, from, to netip.AddrPort) (near, far *conn) {
	near = &conn{fabric: f, in: newPipe(f), out: newPipe(f), local: net.TCPAddrFromAddrPort(from), remote: net.TCPAddrFromAddrPort(to)}
	return near, &conn{fabric: f, in: near.out, out: near.in, local: near.remote, remote: near.local}
}

func (c *conn) fail(op string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.in.read(b)
	return n, c.fail("read", err)
}

func (c *conn) Write(b []byte) (int, error) {
	n, err := c.out.write(b)
	return n, c.fail("write", err)
}

// CloseWrite is like [net.TCPConn.CloseWrite].
func (c *conn) CloseWrite() error {
	c.out.update(func() { c.out.writer.isClosed = true })
	return nil
}

func (c *conn) Close() (err error) {
	c.fabric.mu.Lock()
	delete(c.fabric.conns, c)
	c.fabric.mu.Unlock()
	c.in.update(func() {
		if c.in.reader.isClosed {
			err = c.fail("close", net.ErrClosed)
		}
		c.in.reader.isClosed = true
	})
	c.out.update(func() { c.out.writer.isClosed = true })
	return err
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(t time.Time) error {
	c.in.setDeadline(&c.in.reader, t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.setDeadline(&c.in.reader, t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.setDeadline(&c.out.writer, t)
	return nil
}
