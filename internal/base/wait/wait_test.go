package wait

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		start := time.Now()
		for _, c := range []struct {
			wait, end time.Duration
			active    bool
		}{{2 * time.Second, 2 * time.Second, true}, {2 * time.Second, 3 * time.Second, false}, {0, 3 * time.Second, false}} {
			if active := For(ctx, c.wait); active != c.active || time.Since(start) != c.end {
				t.Errorf("%+v: got %v after %v", c, active, time.Since(start))
			}
		}
	})
}

// With a sync.Mutex, this test would hang.
func TestMutexLetsTheClockRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		var holders sync.WaitGroup
		start := time.Now()
		for range 3 {
			holders.Go(func() {
				m.Lock()
				defer m.Unlock()
				if m.TryLock() {
					t.Error("TryLock has taken a locked mutex")
				}
				time.Sleep(time.Hour)
			})
		}
		holders.Wait()
		if took := time.Since(start); took != 3*time.Hour || !m.TryLock() {
			t.Errorf("three sections of an hour took %v, or left the mutex locked", took)
		}
	})
}
