package wait

import (
	"context"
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
