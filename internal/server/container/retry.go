package container

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/backoff"
)

const (
	remindEvery = time.Minute // remindEvery is the interval at which a lasting obstacle is logged again.
	// quietFor is how long an error stays unlogged, because races between nodes resolve within that time.
	quietFor = 3 * time.Second
)

// retryBackoff gives the upper bound of each pause of [retry].
var retryBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: 2 * time.Second}

// fatal marks an error that ends [retry].
type fatal struct{ error }

// waiting is the error of a step that waits for another process. It is logged at once.
type waiting string

func (w waiting) Error() string { return string(w) }

// retry calls the step function until it returns nil or a fatal error, or ctx ends. It logs the other errors with the
// given message.
func retry(ctx context.Context, log *slog.Logger, msg string, step func() error) error {
	var logged waiting
	remindAt := time.Now().Add(quietFor)
	for attempt := 0; ; attempt++ {
		err := step()
		if f, ok := errors.AsType[fatal](err); ok {
			return f.error
		}
		if err == nil {
			return nil
		}
		if w, ok := errors.AsType[waiting](err); ctx.Err() == nil && (ok && w != logged || time.Now().After(remindAt)) {
			log.Warn(msg, "why", err)
			logged, remindAt = w, time.Now().Add(remindEvery)
		}
		pause := retryBackoff.Delay(attempt)
		if !wait.For(ctx, pause/2+rand.N(pause/2)) {
			return foci.Errorf(foci.Canceled, "%s: %v; the wait was stopped: %w", msg, err, context.Cause(ctx))
		}
	}
}
