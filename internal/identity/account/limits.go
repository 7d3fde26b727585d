package account

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// RoleLimits, followed by a role's name, is the key of that role's rate limit. It cannot clash with a user's name,
// which never has a slash.
const RoleLimits = reserved.UserLimits + rolePrefix

// dropLimit removes the rate limit of a user or a role, so that a successor of the same name does not inherit the
// limit. It writes nothing if there is no limit.
func dropLimit(ctx context.Context, s *client.Session, prefix, name string) error {
	n := reserved.Name(prefix, name)
	_, err := s.Stat(ctx, n)
	if err == nil {
		_, err = s.Remove(ctx, n)
	}
	return foci.Except(err, foci.NotFound)
}
