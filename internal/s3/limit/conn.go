package limit

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/internal/base/memory"
	"github.com/foci-store/foci/internal/transport/frame"
)

// A client is disconnected if the gateway spends one stall timeout waiting for it, and the client transfers less than
// paceBytes in that time. The default stall timeout is StallTimeout.
const (
	paceBytes    = 64 << 10
	StallTimeout = time.Minute
)

// writeAttempts is the number of attempts into which a write divides the stall timeout. The kernel
// wakes a blocked writer only when much of the send buffer is free, so a new attempt is the only
// way to see the progress of a slow reader.
const writeAttempts = 4

// Listener accepts connections whose writes fail when the client stalls. It must be layered below TLS and HTTP, because
// neither can continue a write after a timeout.
type Listener struct {
	net.Listener
	Stall time.Duration // Stall is the stall timeout.
}

// Accept implements [net.Listener].
func (l Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if memory.IsScarce() {
		// A socket otherwise takes up to 4 MiB for a slow client, which count against the cgroup. The bytes in flight are
		// not limited, so a distant client keeps its speed.
		frame.BoundUnsent(conn, minCharge)
	}
	return &pacedConn{Conn: conn, stall: l.Stall}, nil
}

type pacedConn struct {
	net.Conn
	stall time.Duration
	// explicit reports whether the caller has set a write deadline, as TLS does for its handshake.
	// That deadline replaces the stall timeout.
	explicit atomic.Bool
}

// SetDeadline implements [net.Conn].
func (c *pacedConn) SetDeadline(t time.Time) error {
	c.explicit.Store(!t.IsZero())
	return c.Conn.SetDeadline(t)
}

// SetWriteDeadline implements [net.Conn].
func (c *pacedConn) SetWriteDeadline(t time.Time) error {
	c.explicit.Store(!t.IsZero())
	return c.Conn.SetWriteDeadline(t)
}

// Write implements [net.Conn].
func (c *pacedConn) Write(b []byte) (int, error) {
	if c.explicit.Load() {
		return c.Conn.Write(b)
	}
	written, mark, timeouts := 0, 0, 0
	for {
		if err := c.Conn.SetWriteDeadline(time.Now().Add(c.stall / writeAttempts)); err != nil {
			return written, err
		}
		n, err := c.Conn.Write(b[written:])
		written += n
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, err
		}
		if written-mark >= paceBytes {
			mark, timeouts = written, 0
		} else if timeouts++; timeouts == writeAttempts {
			return written, err
		}
	}
}
