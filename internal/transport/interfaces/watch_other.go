//go:build !linux

package interfaces

import (
	"context"
	"time"
)

// every is the polling interval.
const every = 5 * time.Second

// Watch calls the changed callback periodically until ctx is done. Change notifications are
// not used on this system.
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
