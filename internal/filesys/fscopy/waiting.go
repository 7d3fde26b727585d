package fscopy

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/mount"
)

// waitReportInterval is the time between two calls of [Options.Waiting]. A normal freeze completes within this
// interval.
const waitReportInterval = 3 * time.Second

// waitReporter reports which mount a freeze is waiting for. The state of a freeze is visible only under the volume's
// lock, so waitReporter records the state there and runs the callback on its own goroutine.
type waitReporter struct {
	reason atomic.Pointer[string]
}

// note records the state of a freeze.
func (r *waitReporter) note(c *mount.Call) {
	if s, ok := c.AwaitedMount(); ok {
		r.reason.Store(new(fmt.Sprintf("waiting for the mount %.80q on %.80q, which is silent, slow or out of space", s.Path, s.Host)))
	}
}

// start calls the report function periodically until the stop function is called.
func (r *waitReporter) start(ctx context.Context, report func(reason string)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for wait.For(ctx, waitReportInterval) {
			if reason := r.reason.Load(); reason != nil {
				report(*reason)
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}
