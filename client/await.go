package client

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	tellSlack = 5 * time.Second       // for the answers of replicas, over what they were asked to wait
	tellLast  = 50 * time.Millisecond // is too short for another request
	tellAgain = time.Second           // after a wait that failed
)

// Await waits until an object has a transaction newer than after, and returns its version. The
// replicas tell of it; nothing is polled. Each acknowledged change ends the wait, but for a
// short one while replicas are down, or owners change: then it may take up to 20 seconds.
//
// A Get that follows returns what the object is at that version, or at a later one. Await fails with
// Denied without the right to read, and when ctx ends.
func (s *Session) Await(ctx context.Context, n foci.Name, after foci.Version) (foci.Version, error) {
	if err := n.Validate(); err != nil {
		return after, err
	}
	id := foci.ObjectID(n)
	for {
		wait := wire.MaxAwait
		if at, ok := ctx.Deadline(); ok {
			wait = max(min(wait, time.Until(at)), 0)
		}
		deadline := s.client.peer.Now() + wait + tellSlack
		cfg, err := s.configBy(n, id, foci.Quorum, deadline)
		if err == nil {
			w := quorum.NewAwait(cfg, id, after, wait.Truncate(time.Millisecond))
			op := s.op(id, wire.ObjectScope(n), n.Bucket, foci.Reg, deadline)
			op.Stall, op.Resends = wait+tellSlack, Off
			s.run(ctx, w, op)
			var v foci.Version
			if v, err = w.Result(); !v.IsZero() {
				if v = s.reached(ctx, n, v); after.Less(v) {
					return v, nil
				}
			}
		}
		if at, ok := ctx.Deadline(); ok && err == nil && time.Until(at) < tellLast {
			<-ctx.Done()
		}
		switch {
		case ctx.Err() != nil:
			return after, about("await", n, canceled(context.Cause(ctx)))
		case foci.KindOf(err) == foci.Denied || foci.KindOf(err) == foci.Closed:
			return after, about("await", n, err)
		case err != nil:
			select {
			case <-time.After(tellAgain):
			case <-ctx.Done():
			}
		}
	}
}

// reached waits until a read finds a version that a replica has, or a later one, which it returns. The
// replica may have told of it before the others had it. If they never get it, repairs bring it in the end.
func (s *Session) reached(ctx context.Context, n foci.Name, v foci.Version) foci.Version {
	for rest := time.Millisecond; ctx.Err() == nil; rest = min(2*rest, tellAgain) {
		found, err := s.find(ctx, n, readVote, nil)
		if (err == nil || foci.KindOf(err) == foci.NotFound) && !found.Vote.Newest.Less(v) {
			return found.Vote.Newest
		}
		select {
		case <-time.After(rest):
		case <-ctx.Done():
		}
	}
	return foci.Version{}
}
