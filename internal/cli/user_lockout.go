package cli

import (
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/account"
)

// lockoutTimeout limits the check of the S3 secrets, so that the check does not delay a diagnosis when the
// cluster has no quorum.
const lockoutTimeout = 3 * time.Second

// lockedOutUsers returns the S3 users whose secrets the nodes cannot decrypt. Only an administrator may
// read the users, so the result is empty for other credentials.
func (a *app) lockedOutUsers(ctx context.Context, cl *client.Client, nodes []client.NodeStatus) []string {
	names, err := account.Users{Session: cl.Session(client.SessionOptions{Timeout: lockoutTimeout})}.LockedOut(ctx, nodes)
	if err != nil && !errors.Is(err, foci.Denied) {
		a.message("the secrets of S3 users were not checked: %v", err)
	}
	return names
}

// lockoutWarnings returns a warning if restored users need a cluster key that the nodes may lack. A backup from
// an older release does not identify that key, so the key is unknown until a node has tried its own keys.
func (a *app) lockoutWarnings(ctx context.Context, cl *client.Client) []string {
	nodes, _ := cl.Nodes(ctx) // Without the nodes' keys, there is nothing to compare.
	names := a.lockedOutUsers(ctx, cl, nodes)
	if len(names) == 0 {
		return nil
	}
	return []string{"the secrets of " + plural(len(names), "S3 user") + " need the cluster key of the old cluster: unless cluster.key has that key, " +
		"add it as the second line, or issue new secrets with foci user key NAME --only; foci doctor lists the users"}
}
