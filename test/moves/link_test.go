package moves

import (
	"errors"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/testports"
)

// link is a slow network between a client and one node: all connections share its rate.
type link struct {
	rate float64 // bytes a second
	mu   sync.Mutex
	next time.Time // guarded by mu; when it is free again
}

// slowLink returns the remote by which a node is reached over such a link.
func slowLink(t *testing.T, remote string, rate float64) string {
	t.Helper()
	to := remote[:strings.LastIndex(remote, ":")]
	at := testports.Addr(t)
	// Segments as long as those of the loopback do not fit into the small buffer below, and
	// would be sent only from time to time.
	short := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var err error
		return errors.Join(c.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1400) }), err)
	}}
	l, err := short.Listen(t.Context(), "tcp4", at)
	must(t, err)
	w := &link{rate: rate}
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			// Large buffers in front of a slow link hold content for so long that its sender
			// sends it again.
			_ = in.(*net.TCPConn).SetReadBuffer(16 << 10)
			out, err := net.Dial("tcp4", to)
			if err != nil {
				_ = in.Close() // the client sees that the node is down
				continue
			}
			go w.carry(in, out) // both end with the client, or the node
			go w.carry(out, in)
		}
	}()
	t.Cleanup(func() { _ = l.Close() })
	return at + ":2"
}

// carry copies one direction until either end closes.
func (l *link) carry(from, to net.Conn) {
	defer from.Close()
	defer to.Close()
	b := make([]byte, 4<<10)
	for {
		n, err := from.Read(b)
		if err != nil {
			return
		}
		l.mu.Lock()
		if now := time.Now(); l.next.Before(now) {
			l.next = now
		}
		l.next = l.next.Add(time.Duration(float64(n) / l.rate * float64(time.Second)))
		wait := time.Until(l.next)
		l.mu.Unlock()
		time.Sleep(wait) // the bytes are on their way for so long
		if _, err := to.Write(b[:n]); err != nil {
			return
		}
	}
}
