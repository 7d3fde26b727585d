package nowait

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// Conn is a TCP connection whose reads and writes bypass the Go scheduler. Blocking, deadlines and
// errors work as they do for the wrapped connection.
type Conn struct {
	*net.TCPConn
	raw     syscall.RawConn // nil if ordinary system calls are used
	in, out transfer
}

// transfer is the state of a read or a write.
type transfer struct {
	try func(fd uintptr) (done bool) // made once, so that a call allocates nothing

	mu    sync.Mutex // guards the fields below
	one   [1][]byte
	parts net.Buffers // the buffers that remain to be transferred
	n     int
	err   error
}

// Wrap returns tcp as a Conn.
func Wrap(tcp *net.TCPConn) *Conn {
	c := &Conn{TCPConn: tcp}
	if supported {
		c.raw, _ = tcp.SyscallConn() // on error, raw is nil and the ordinary system calls report the failure
		c.in.try, c.out.try = c.in.read, c.out.write
	}
	return c
}

// NetConn returns the connection that was wrapped.
func (c *Conn) NetConn() net.Conn { return c.TCPConn }

// Read implements [io.Reader].
func (c *Conn) Read(b []byte) (int, error) {
	if len(b) == 0 || c.raw == nil {
		return c.TCPConn.Read(b)
	}
	t := &c.in
	t.mu.Lock()
	defer t.mu.Unlock()
	t.one[0] = b
	n, err := c.finish("read", t, c.raw.Read(t.try))
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

// Write implements [io.Writer].
func (c *Conn) Write(b []byte) (int, error) {
	if c.raw == nil {
		return c.TCPConn.Write(b)
	}
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.one[0] = b
	return c.writeAll(c.out.one[:])
}

// WriteAll writes the parts in order and returns the number of bytes written.
// It may modify parts.
func (c *Conn) WriteAll(parts net.Buffers) (int, error) {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	return c.writeAll(parts)
}

func (c *Conn) writeAll(parts net.Buffers) (int, error) {
	t := &c.out
	t.parts = parts
	if c.raw == nil {
		n, err := t.parts.WriteTo(c.TCPConn)
		t.reset()
		return int(n), err
	}
	return c.finish("write", t, c.raw.Write(t.try))
}

// finish returns the result of a transfer, with the error in the form that package net uses. The
// argument waiting is the error from waiting for the socket.
func (c *Conn) finish(op string, t *transfer, waiting error) (int, error) {
	n, err := t.n, os.NewSyscallError(op, t.err)
	t.reset()
	if e, ok := waiting.(*net.OpError); ok {
		err = e.Err
	} else if waiting != nil {
		err = waiting
	}
	if err == nil {
		return n, nil
	}
	return n, &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// reset drops the references to the caller's buffers.
func (t *transfer) reset() { t.one[0], t.parts, t.n, t.err = nil, nil, 0, nil }

// read reads once. It returns false when the socket has nothing yet.
func (t *transfer) read(fd uintptr) bool {
	for {
		switch n, err := rawRead(fd, t.one[0]); err {
		case syscall.EINTR:
		case syscall.EAGAIN:
			return false
		default:
			t.n, t.err = n, err
			return true
		}
	}
}

// write writes the parts. It returns false when the socket's buffer is full.
func (t *transfer) write(fd uintptr) bool {
	for len(t.parts) > 0 {
		switch n, err := rawWrite(fd, t.parts); err {
		case nil:
			t.advance(n)
		case syscall.EINTR:
		case syscall.EAGAIN:
			return false
		default:
			t.err = err
			return true
		}
	}
	return true
}

// advance drops n bytes that were written from the parts.
func (t *transfer) advance(n int) {
	t.n += n
	for len(t.parts) > 0 && n >= len(t.parts[0]) {
		n, t.parts = n-len(t.parts[0]), t.parts[1:]
	}
	if n > 0 {
		t.parts[0] = t.parts[0][n:]
	}
}

// Listener accepts TCP connections as [Conn].
type Listener struct{ net.Listener }

// Accept implements [net.Listener].
func (l Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if tcp, ok := conn.(*net.TCPConn); ok {
		return Wrap(tcp), nil
	}
	return conn, err
}
