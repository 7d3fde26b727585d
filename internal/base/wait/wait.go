package wait

import (
	"context"
	"time"
)

// For waits until d has passed or ctx ends, and reports whether ctx is still active.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// Signal wakes the goroutine that receives from a channel. It does nothing if the channel cannot take a signal at once.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
