package client

import (
	"context"
	"math"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// The window is the time allowed between an announcement and the start of its compare-and-set. The window should be
// short, because Settle may move the object's versions up to one window ahead of the clocks.
const (
	firstWindow = 2 * time.Second
	maxWindow   = 16 * time.Second
)

// Announce makes [Upload.Complete] call the announce function just before each attempt to store the object. That
// attempt can take effect only under a version whose timestamp is at most the limit that is passed to announce. A
// process that learns of the limit can therefore force the attempt to a final outcome with [Session.Settle].
//
// If announce fails, Complete returns that error. Complete fails with PreconditionFailed if the attempt has missed its
// limit, and should then be called again. Call Announce before the first Complete.
func (u *Upload) Announce(announce func(ctx context.Context, limit time.Time) error) {
	u.announcer = announcer{announce: announce, window: firstWindow}
}

// announcer chooses the limits of an upload's attempts.
type announcer struct {
	announce func(context.Context, time.Time) error
	window   time.Duration
	limit    int64 // limit is the limit of the last attempt.
	ballot   int64 // ballot is the time of the last ballot that the previous attempt used. It is set only if that attempt failed.
}

// announceAttempt returns the limit of the next attempt, or 0 if the upload announces nothing.
func (a *announcer) announceAttempt(ctx context.Context, now int64) (int64, error) {
	if a.announce == nil {
		return 0, nil
	}
	if a.ballot > a.limit {
		a.window = min(2*a.window, maxWindow)
	}
	// The window counts from the clock, not from the last ballot. If that ballot is beyond the window, the limit is
	// just above the ballot. Otherwise each Settle would move the object's versions further ahead of the clock.
	a.limit = max(now+int64(a.window), a.ballot+int64(time.Millisecond))
	return a.limit, a.announce(ctx, time.Unix(0, a.limit))
}

// Settle forces a final outcome for every write to n whose version has a timestamp no later than the limit argument.
// After Settle has succeeded, each such write has either taken effect or never will. Settle changes no content, but may
// store the object again, which needs the rights to read and to write. It fails as a conditional [Session.Put] does.
func (s *Session) Settle(ctx context.Context, n foci.Name, limit time.Time) error {
	id := foci.ObjectID(n)
	cfg, err := s.config(ctx, n, id, foci.Quorum)
	if err != nil {
		return annotate("settle", n, err)
	}
	above := foci.Version{Time: limit.UnixNano(), Nonce: math.MaxUint64}
	p := paxos.New(cfg, paxos.Change{Record: record.Record{ID: id, Name: n}, Edit: paxos.Edit{Above: above}, Settles: true})
	s.run(ctx, p, s.op(id, wire.ObjectScope(n), n.Bucket, foci.Reg, cfg.Deadline))
	_, err = p.Result()
	return annotate("settle", n, orCanceled(ctx, err))
}
