package bucketcmd

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
)

// damageTimeout limits how long a node that is down delays the end of a wait.
const damageTimeout = time.Second

// warnOfDamage prints a warning if a node knows of damaged records. A change of groups finishes even if it cannot copy the content
// of such a record, so the operator must not conclude that every object is protected.
func warnOfDamage(ctx context.Context, a *command.App, cl *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, damageTimeout)
	defer cancel()
	nodes, _ := cl.Nodes(ctx) // The change has succeeded, and foci doctor reports the damage too.
	for i := range nodes {
		if n := nodes[i].Node; n != nil && slices.ContainsFunc(n.Backends, func(b client.BackendReport) bool { return b.Damaged > 0 }) {
			a.Message("some objects are damaged, and stay unreadable unless a group has an intact copy: list them with foci scrub --status")
			return
		}
	}
}
