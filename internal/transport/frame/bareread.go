//go:build unix

package frame

import (
	"io"
	"net"
	"os"
	"syscall"

	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/transport/nowait"
)

// bareReader reads from a TCP connection and holds a buffer only while data is
// available.
type bareReader struct {
	conn syscall.RawConn
	try  func(fd uintptr) bool // made once, so that a read allocates nothing

	pool *buffer.Buffer
	size int
	got  int
	err  error
}

// newBareReader returns nil when the connection gives no access to its file descriptor.
func newBareReader(tcp *net.TCPConn) *bareReader {
	conn, err := tcp.SyscallConn()
	if err != nil {
		return nil // the connection is closed, which an ordinary read reports
	}
	r := &bareReader{conn: conn}
	r.try = r.read
	return r
}

// wait blocks until the connection is readable and then reads up to size bytes. It reads into
// pool, or into a new buffer if pool is nil, and returns the buffer and the number of bytes
// read. The buffer is freed while the connection has no data, and on error.
func (r *bareReader) wait(pool *buffer.Buffer, size int) (*buffer.Buffer, int, error) {
	r.pool, r.size, r.got, r.err = pool, size, 0, nil
	err := r.conn.Read(r.try)
	if err == nil {
		err = r.err
	}
	if err != nil || r.got <= 0 {
		r.pool.Free()
		r.pool, r.got = nil, 0
	}
	pool, r.pool = r.pool, nil
	return pool, r.got, err
}

// read is the callback for RawConn.Read. It returns false to wait for data.
func (r *bareReader) read(fd uintptr) bool {
	if r.pool == nil {
		r.pool = buffer.New(r.size)
	}
	for {
		r.got, r.err = nowait.Read(fd, r.pool.B[:r.size])
		if r.err != syscall.EINTR {
			break
		}
	}
	switch {
	case r.err == syscall.EAGAIN:
		r.pool.Free()
		r.pool = nil
		return false
	case r.err != nil:
		r.err = os.NewSyscallError("read", r.err)
	case r.got == 0:
		r.err = io.EOF
	}
	return true
}
