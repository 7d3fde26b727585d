package client

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/protocol/record"
)

// write makes a change. If the session's [peer.Watch] has seen the object, the change may replace only that version.
func (s *Session) write(ctx context.Context, c *change) (Result, error) {
	w := s.client.watch()
	seen, isWatched := w.Expected(c.name)
	if !isWatched {
		return s.writeContent(ctx, c)
	}
	unchanged := paxos.Condition{Absent: seen.IsZero(), Version: seen}
	if c.condition != (paxos.Condition{}) && c.condition != unchanged {
		return Result{}, w.Conflict()
	}
	c.condition = unchanged
	res, err := s.writeContent(ctx, c)
	switch {
	case err == nil && c.op == record.OpRemove:
		w.Wrote(c.name, foci.Version{})
	case err == nil:
		w.Wrote(c.name, res.Version)
	case foci.KindOf(err) == foci.PreconditionFailed:
		err = w.Conflict()
	}
	return res, err
}
