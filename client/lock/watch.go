package lock

import (
	"context"
	"errors"
	"iter"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
)

// Change is the state of an object after a change.
type Change struct {
	client.Info
	Removed bool // Removed means that the object does not exist. Only Info.Name is then set.
}

// Watch yields the current state of an object, and then its state after each change. The replicas
// report changes, so Watch does not poll. If several changes happen in quick succession, Watch may
// yield only the last.
//
// Watch retries while too few replicas respond. It ends by yielding an error when ctx ends, or with
// Denied, Invalid or Closed.
func Watch(ctx context.Context, s *client.Session, n foci.Name) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		var last Change
		var seen foci.Version
		first := true
		for {
			info, err := s.Stat(ctx, n)
			now := Change{Info: info}
			if errors.Is(err, foci.NotFound) {
				now, err = Change{Info: client.Info{Name: n}, Removed: true}, nil
			}
			k := foci.KindOf(err)
			switch {
			case err != nil && (ctx.Err() != nil || k == foci.Denied || k == foci.Invalid || k == foci.Closed):
				yield(now, err)
				return
			case err == nil && (first || now.Version != last.Version || now.Removed != last.Removed):
				if last, first = now, false; !yield(now, nil) {
					return
				}
			}
			if err != nil { // Too few replicas respond. Retry.
				wait.For(ctx, minCheckInterval)
				continue
			}
			if seen.Less(now.Version) {
				seen = now.Version
			}
			if seen, err = s.Await(ctx, n, seen); err != nil {
				yield(Change{}, err)
				return
			}
		}
	}
}
