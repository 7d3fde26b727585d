package restoring

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Refuse fails with Busy while a backup is being restored. A background task must call it before it changes
// records, because a restore loads them in any order and counts them at the end.
func Refuse(ctx context.Context, s *client.Session) error {
	_, err := s.Stat(ctx, rights.Restoring)
	switch {
	case err == nil:
		return &foci.Error{Kind: foci.Busy, Msg: "a backup is being restored", Fix: "wait until foci restore has finished"}
	case foci.KindOf(err) == foci.NotFound:
		return nil
	}
	return err
}
