package identities

import (
	"context"
	"strings"

	"github.com/foci-store/foci/internal/identity/account"
)

// revokedState precedes the digest of an identity that [run.revoke] has disabled. The identity then differs from every
// original, so it is written again if the source enables it.
const revokedState = "revoked-"

// revoke disables each user and key that an earlier run has created, if the source has removed or disabled it.
func (r *run) revoke(ctx context.Context) error {
	standIns := map[string]bool{}
	for _, k := range r.export.keys {
		standIns[r.standInName(&k)] = true
	}
	for _, k := range r.earlierKeys {
		now, exists := r.export.keys[k.AccessKey]
		// A service account that was created again for another parent is another key.
		exists = exists && (k.User == now.Parent && !now.isExternal() || k.User == r.standInName(&now))
		if exists && (k.Disabled || r.isKeyEnabled(&now, k.User)) {
			continue
		}
		if err := r.disable("service account "+k.AccessKey, exists, r.keyAmender(ctx, k.User, k.Name)); err != nil {
			return err
		}
	}
	for _, u := range r.earlierUsers {
		now, exists := r.export.users[u.Name]
		if standIns[u.Name] || exists && (u.Disabled || now.Status.isEnabled()) {
			continue
		}
		if err := r.disable("user "+u.Name, exists, r.userAmender(ctx, u.Name)); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) disable(identity string, existsAtSource bool, write amender) error {
	err := r.amend(identity, write, func(s *account.Settings) {
		s.Disabled = true
		s.Import.State = revokedState + strings.TrimPrefix(s.Import.State, revokedState)
	})
	if err == nil && !existsAtSource {
		r.reportf(Extra, identity, "the source no longer has it, so it is disabled; remove it if it is not needed")
	}
	return err
}

// isKeyEnabled reports whether a service account may be enabled as a key of the given user in Foci. A stand-in is not
// disabled with the parent, so its keys must be disabled instead.
func (r *run) isKeyEnabled(k *serviceAccount, owner string) bool {
	parent, isUser := r.export.users[k.Parent]
	return k.Status.isEnabled() && (owner == k.Parent || !isUser || k.isExternal() || parent.Status.isEnabled())
}

func (r *run) userAmender(ctx context.Context, name string) amender {
	return func(change func(*account.Settings) bool) error { return r.users.Amend(ctx, name, r.Source, change) }
}

func (r *run) keyAmender(ctx context.Context, owner, name string) amender {
	return func(change func(*account.Settings) bool) error {
		return r.users.AmendKey(ctx, owner, name, r.Source, change)
	}
}
