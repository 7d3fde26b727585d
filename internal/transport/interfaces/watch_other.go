//go:build !linux

package interfaces

import (
	"context"
	"time"
)

// every is how often the interfaces are looked at.
const every = 5 * time.Second

// Watch calls changed from time to time until ctx ends: there is no message of a change.
func Watch(ctx context.Context, changed func() bool) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		changed()
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}
