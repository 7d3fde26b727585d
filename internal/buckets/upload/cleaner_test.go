package upload

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/foci-store/foci"
)

// A replica refuses to release a claim while its layout differs from the gateway's layout.
func TestCleanerRepeatsABusyTask(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		kind           foci.Kind
		failures, want int
		closing        bool
	}{
		"layout changes twice": {kind: foci.Busy, failures: 2, want: 3},
		"group stays down":     {kind: foci.Busy, failures: 100, want: 6},
		"permanent error":      {kind: foci.Corrupt, failures: 100, want: 1},
		"gateway closes":       {kind: foci.Busy, failures: 100, want: 1, closing: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			cleaner, attempts := NewCleaner(ctx, slog.New(slog.DiscardHandler)), 0
			cleaner.Go("id", func(context.Context) error {
				attempts++
				if c.closing {
					cancel()
				}
				if attempts > c.failures {
					return nil
				}
				return foci.Errorf(c.kind, "refused")
			})
			cleaner.Wait()
			if attempts != c.want || cleaner.Pending() != 0 {
				t.Errorf("%s: %d attempts and %d pending tasks, want %d and 0", name, attempts, cleaner.Pending(), c.want)
			}
		})
	}
}
