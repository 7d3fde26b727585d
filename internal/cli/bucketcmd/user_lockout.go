package bucketcmd

import (
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
)

// lockoutTimeout limits the check of the S3 secrets, so that the check does not delay a diagnosis when the
// cluster has no quorum.
const lockoutTimeout = 3 * time.Second

// LockedOutUsers returns the S3 users whose secrets the nodes cannot decrypt. Only an administrator may
// read the users, so the result is empty for other credentials.
func LockedOutUsers(ctx context.Context, a *command.App, cl *client.Client, nodes []peer.NodeStatus) []string {
	names, err := account.Users{Session: cl.Session(client.SessionOptions{Timeout: lockoutTimeout})}.LockedOut(ctx, nodes)
	if err != nil && !errors.Is(err, foci.Denied) {
		a.Message("the secrets of S3 users were not checked: %v", err)
	}
	return names
}
