// Package bubble runs a test in simulated time, on an in-memory network. The clock of a [synctest] bubble advances only
// when all goroutines of the test wait. A slow machine therefore triggers no timeout, and waiting costs only the CPU time
// of the timers that fire.
//
// The clock stops while a goroutine waits for something outside the bubble, such as a socket, a process or a
// [sync.Mutex]. If that wait can end only after the clock advances, the test hangs. In the goroutine dump of the
// timeout, look for a goroutine of the bubble that is not marked "durable".
package bubble

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/testing/memnet"
	"github.com/foci-store/foci/internal/transport/network"
)

// Start is the time at which each test starts. It is a Monday, and is later than the time of any real file.
var Start = time.Date(2035, time.January, 1, 12, 0, 0, 0, time.UTC)

// IP is the address at which other hosts reach the test's own host.
const IP = "10.0.0.1"

// Latency is the latency of a network that has a cluster. Code takes no simulated time, so without latency, requests
// that follow each other would have the same timestamp and an arbitrary order.
const Latency = 10 * time.Microsecond

// hosts maps the name of each running test to its *memnet.Host.
var hosts sync.Map

// Test runs test in a bubble. The test must not call t.Run or t.Parallel, so call those first. The test fails if one of
// its goroutines never ends.
func Test(t *testing.T, test func(*testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(Start))
		h := memnet.New(IP)
		hosts.Store(t.Name(), h)
		t.Cleanup(func() {
			hosts.Delete(t.Name())
			h.Close()
			// The clock stops when the test ends, and synctest panics if a goroutine is still asleep.
			time.Sleep(time.Hour)
		})
		test(t)
	})
}

// Run runs a subtest in its own bubble.
func Run(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Test(t, test) })
}

// Host returns the test's own machine on the in-memory network, or nil if the test runs in real time.
func Host(t testing.TB) *memnet.Host {
	h, _ := hosts.Load(t.Name())
	host, _ := h.(*memnet.Host)
	return host
}

// Net returns [Host], or the operating system's network if the test runs in real time.
func Net(t testing.TB) network.Network {
	if h := Host(t); h != nil {
		return h
	}
	return network.OS{}
}

// Sleep advances the clock by d, and then waits until the work that was due has finished or waits again.
func Sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
