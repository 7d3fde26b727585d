// Package testports reserves TCP ports for tests.
//
// A cluster test must know its nodes' ports before they listen, and keep them across restarts.
// Listening on port 0 and closing the listener is racy, because the kernel may reuse that
// ephemeral port for another process's connection. This package uses ports below the ephemeral
// range, in slots. A listener on a slot's last port reserves the slot against other tests and
// processes.
package testports

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/network"
)

// The slots lie between the well-known ports and the ephemeral range, which starts at 32768 on
// Linux.
const (
	low      = 10000
	high     = 32768
	slotSize = 64
	slots    = (high - low) / slotSize
)

// MaxPorts is the maximum number of ports in one reservation.
const MaxPorts = slotSize - 1

// Reserve reserves n consecutive free ports on 127.0.0.1 until the test ends, and returns the
// first. In a bubble, the ports are those of the in-memory network.
func Reserve(t testing.TB, n int) (first int) {
	t.Helper()
	first, release, err := FindOn(bubble.Net(t), n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return first
}

// Addr reserves one port and returns its address as host:port.
func Addr(t testing.TB) string {
	t.Helper()
	return fmt.Sprintf("127.0.0.1:%d", Reserve(t, 1))
}

// Find is like Reserve, but holds the ports until release is called.
func Find(n int) (first int, release func(), err error) { return FindOn(network.OS{}, n) }

// FindOn is like Find on a given network.
func FindOn(on network.Network, n int) (first int, release func(), err error) {
	return find(on, n, low, slots)
}

// find searches the given number of slots, starting at port low.
func find(on network.Network, n, low, slots int) (first int, release func(), err error) {
	if n > MaxPorts {
		return 0, nil, fmt.Errorf("%d ports in a row: at most %d", n, MaxPorts)
	}
	start := rand.IntN(slots)
	for i := range slots {
		first = low + (start+i)%slots*slotSize
		held, err := listen(on, first+MaxPorts)
		if err != nil {
			continue // another test has reserved this slot
		}
		if allFree(on, first, n) {
			return first, func() { _ = held.Close() }, nil
		}
		_ = held.Close() // the listener accepted no connections
	}
	return 0, nil, fmt.Errorf("no slot of %d free ports between %d and %d", n, low, low+slots*slotSize)
}

func listen(on network.Network, port int) (net.Listener, error) {
	return on.Listen(context.Background(), "tcp4", fmt.Sprintf("127.0.0.1:%d", port))
}

// allFree reports whether the n ports starting at first are all unused.
func allFree(on network.Network, first, n int) bool {
	for i := range n {
		ln, err := listen(on, first+i)
		if err != nil {
			return false
		}
		_ = ln.Close() // the listener accepted no connections
	}
	return true
}
