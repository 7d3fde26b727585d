package bubble

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/transport/network"
)

// SlowNet is like [Net] for a client whose requests take time: each write to a connection waits for delay. Without such a
// delay, an operation of many requests ends before any goroutine wakes from a pause, so the two cannot race.
func SlowNet(t testing.TB, delay time.Duration) network.Network { return slowNet{Net(t), delay} }

type slowNet struct {
	network.Network
	delay time.Duration
}

func (n slowNet) Dial(ctx context.Context, kind, addr string) (net.Conn, error) {
	c, err := n.Network.Dial(ctx, kind, addr)
	if err != nil {
		return nil, err
	}
	return slowConn{c, n.delay}, nil
}

type slowConn struct {
	net.Conn
	delay time.Duration
}

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(c.delay)
	return c.Conn.Write(b)
}
