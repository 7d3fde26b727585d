package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
)

// accessWarnings returns the warnings about restored users, API tokens, named keys, roles and OpenID providers. It ignores errors,
// because the restore is complete.
func (r *restoring) accessWarnings(ctx context.Context) (warnings []string) {
	s := r.done.s
	for _, name := range slices.Sorted(maps.Keys(r.done.ReplacedUsers)) {
		if len(r.done.ReplacedUsers[name]) == 0 { // The backup's user has no secret, because it was removed.
			user, err := account.Users{Session: s}.Find(ctx, name)
			if err == nil && user.Disabled {
				warnings = append(warnings, fmt.Sprintf("user %[1]s is disabled, because its name belonged to a removed user in the backup; "+
					"to take over the name and its grants, run foci user enable %[1]s", name))
			}
			continue
		}
		warnings = append(warnings, fmt.Sprintf("the secret of user %[1]s was not restored, because this cluster has already created that user with its own secret; "+
			"give the clients the new secret, or set the old secret with foci user rotate-secret %[1]s --only --secret FILE", name))
	}
	nodes, _ := peer.Nodes(ctx, r.client)
	keys, _ := account.Users{Session: s}.LockedOutKeys(ctx, nodes)
	if len(keys) > 0 {
		warnings = append(warnings, "the secrets of "+display.Plural(len(keys), "named key")+" need the cluster key of the old cluster: "+
			"give it to foci cluster-key recover --old-key FILE; foci doctor lists the keys")
	}
	if waits, err := held.Any(ctx, s); waits || err != nil {
		warnings = append(warnings, confirmationNeeded)
	}
	return warnings
}
