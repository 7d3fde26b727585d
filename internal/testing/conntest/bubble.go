package conntest

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// InBubble runs a test of the transport on the fake clock of [synctest], so that a pause of the machine
// triggers no timeout. The test must connect through pipes, because the fake clock stands still while a
// goroutine waits for a socket. The test must not run in parallel with other tests.
func InBubble(t *testing.T, test func(*testing.T)) {
	// The transport keeps Go channels in sync.Pools, and a channel must not enter or leave a bubble.
	// Two garbage collections empty all pools.
	emptyPools := func() { runtime.GC(); runtime.GC() }
	emptyPools()
	defer emptyPools()
	synctest.Test(t, func(t *testing.T) {
		// Let sleeping goroutines finish. The fake clock stops when the test ends, and synctest panics if a
		// goroutine is still asleep.
		t.Cleanup(func() { <-time.After(time.Minute) })
		test(t)
	})
}
