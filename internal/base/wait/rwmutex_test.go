package wait

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The holders sleep, so the test would hang if a waiter stopped the clock.
func TestRWMutexExcludesWhileTimePasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m RWMutex
		var readers, writers, shared atomic.Int64
		var all sync.WaitGroup
		for i := range 12 {
			all.Go(func() {
				lock, unlock, count := m.RLock, m.RUnlock, &readers
				if i%4 == 0 {
					lock, unlock, count = m.Lock, m.Unlock, &writers
				}
				for round := range 200 {
					lock()
					if count.Add(1) > 1 {
						shared.Add(1)
					}
					time.Sleep(time.Duration((i+round)%3) * time.Second)
					if r, w := readers.Load(), writers.Load(); w > 0 && r+w > 1 {
						t.Errorf("%d readers and %d writers hold the lock", r, w)
					}
					count.Add(-1)
					unlock()
				}
			})
		}
		all.Wait()
		if shared.Load() == 0 {
			t.Error("readers never shared the lock")
		}
	})
}

func TestOnceValueWaitsForTheFirstCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		value := OnceValue(func() int {
			time.Sleep(time.Second)
			calls++
			return calls
		})
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				if got := value(); got != 1 {
					t.Errorf("got %d, want the result of the first call", got)
				}
			})
		}
		all.Wait()
	})
}
