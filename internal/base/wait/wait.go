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
