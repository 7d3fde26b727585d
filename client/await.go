package client

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	awaitSlack      = 5 * time.Second       // awaitSlack is the time allowed for a response on top of the requested wait.
	minAwait        = 50 * time.Millisecond // minAwait is the shortest remaining time that is worth another request.
	awaitRetryDelay = time.Second           // awaitRetryDelay is the delay before a failed wait is retried.
)

// readablePolls sets the delay between reads while Await waits for a version that a replica has reported to become
// readable.
var readablePolls = backoff.Policy{First: time.Millisecond, Max: awaitRetryDelay}

// Await waits until an object has a transaction that is newer than the known version, and returns
// the version of that transaction. The replicas hold the request until the object changes, so Await
// does not poll. Every acknowledged change ends the wait. While replicas are down or data is being
// rebalanced, Await may take up to 20 seconds to notice the change.
//
// A subsequent Get returns the object at the returned version or a later one. Await fails with
// Denied if the client may not read the bucket, with Canceled when ctx ends, with Closed if the
// client is closed, and with Invalid if n is not a valid name.
func (s *Session) Await(ctx context.Context, n foci.Name, known foci.Version) (foci.Version, error) {
	if err := n.Validate(); err != nil {
		return known, err
	}
	id := foci.ObjectID(n)
	for {
		wait := wire.MaxAwait
		if at, ok := ctx.Deadline(); ok {
			wait = max(min(wait, time.Until(at)), 0)
		}
		deadline := s.client.peer.Now() + wait + awaitSlack
		cfg, err := s.configWithDeadline(n, id, foci.Quorum, deadline)
		if err == nil {
			w := quorum.NewAwait(cfg, id, known, wait.Truncate(time.Millisecond))
			op := s.op(id, wire.ObjectScope(n), n.Bucket, foci.Reg, deadline)
			op.Stall, op.Resends = wait+awaitSlack, Off
			s.run(ctx, w, op)
			var v foci.Version
			if v, err = w.Result(); !v.IsZero() {
				if v = s.awaitReadable(ctx, n, v); known.Less(v) {
					return v, nil
				}
			}
		}
		if at, ok := ctx.Deadline(); ok && err == nil && time.Until(at) < minAwait {
			<-ctx.Done()
		}
		switch {
		case ctx.Err() != nil:
			return known, annotate("await", n, canceled(context.Cause(ctx)))
		case foci.KindOf(err) == foci.Denied || foci.KindOf(err) == foci.Closed:
			return known, annotate("await", n, err)
		case err != nil:
			select {
			case <-time.After(awaitRetryDelay):
			case <-ctx.Done():
			}
		}
	}
}

// awaitReadable waits until a read returns version v or a later one, and returns that version. A replica may
// report v before the other replicas have it. If the write never reaches those replicas, repair
// eventually delivers it. awaitReadable returns the zero version when ctx ends.
func (s *Session) awaitReadable(ctx context.Context, n foci.Name, v foci.Version) foci.Version {
	for attempt := 0; ctx.Err() == nil; attempt++ {
		found, err := s.find(ctx, n, readNoContent, nil)
		if (err == nil || foci.KindOf(err) == foci.NotFound) && !found.ReplicaState.Newest.Less(v) {
			return found.ReplicaState.Newest
		}
		wait.For(ctx, readablePolls.Delay(attempt))
	}
	return foci.Version{}
}
