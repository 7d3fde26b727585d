package account

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/table"
)

// A revocation in another store must also reach an imported identity that somebody has changed in Foci. The methods named
// Amend therefore let an import edit each identity that it has created, whether or not [Import.Changed] is set. They pass
// the present settings to a callback, and store the result if the callback returns true. They may call the callback several
// times. They fail with [ErrNotImported] if the identity does not come from the given source.

// Settings holds the settings of a user, a user group or a named key that an import controls.
type Settings struct {
	Policies []string
	Groups   []string  // Groups is used only for a user.
	Expires  time.Time // Expires is used only for a named key.
	Disabled bool
	// Secret is empty unless the source has replaced the imported secret. The imported secret then stops working. Secret
	// takes its place, unless [Import.Rotated] is set.
	Secret string
	Import Import
}

// Amend edits an imported user.
func (u Users) Amend(ctx context.Context, name, source string, change func(*Settings) bool) error {
	for {
		user, _, err := u.existing(ctx, name)
		if err != nil {
			return err
		}
		if user.Import.Source != source {
			return refuseImport("user "+name, ErrNotImported)
		}
		a, err := user.access()
		if err != nil {
			return err
		}
		s := Settings{Policies: a.Policies, Groups: a.Groups, Disabled: a.Disabled, Import: user.provenance()}
		if !change(&s) {
			return nil
		}
		if err := u.storeSettings(ctx, user, a, &s); foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
}

func (u Users) storeSettings(ctx context.Context, user *User, a Access, s *Settings) error {
	a.Policies, a.Groups, a.Disabled = s.Policies, s.Groups, s.Disabled
	if err := u.setAccess(ctx, user, a); err != nil {
		return err
	}
	user.Import = s.Import
	now := time.Now().UTC()
	switch {
	case s.Secret == "":
	case !s.Import.Rotated:
		return u.renew(ctx, user, s.Secret, Rotation{}, s.Import)
	case !user.PreviousUntil(now).IsZero(): // The imported secret is in its grace period.
		user.PreviousEnd = now
	}
	return u.write(ctx, user, user.Version)
}

// AmendKey edits the imported named key that has the given name.
func (u Users) AmendKey(ctx context.Context, owner, name, source string, change func(*Settings) bool) error {
	return u.updateKeyring(ctx, u.keyringTable(), owner, func(ring *keyring) (table.Action, error) {
		if _, stale, err := u.findOwner(ctx, owner, ring); err != nil || stale {
			return table.Retry, err
		}
		for i := range ring.Keys {
			if k := &ring.Keys[i]; k.Name == name && k.Import.Source == source {
				return u.amendKey(ctx, owner, k, change)
			}
		}
		return table.Keep, refuseImport("key "+name+" of user "+owner, ErrNotImported)
	})
}

func (u Users) amendKey(ctx context.Context, owner string, k *storedKey, change func(*Settings) bool) (table.Action, error) {
	limit, policies, err := k.scope()
	s := Settings{Policies: policies, Expires: k.Expires, Disabled: k.isDisabled(), Import: k.Import.withRotation(k.FirstID != "")}
	if err != nil || !change(&s) {
		return table.Keep, err
	}
	k.Import = s.Import
	err = u.applySpec(ctx, k, KeySpec{Name: k.Name, Limit: limit, Policies: s.Policies, Expires: s.Expires, Disabled: s.Disabled})
	if err == nil && s.Secret != "" && !s.Import.Rotated {
		err = u.renewKey(ctx, owner, k, s.Secret, s.Import)
	}
	return table.Put, err
}

// Amend edits an imported user group.
func (s UserGroups) Amend(ctx context.Context, name, source string, change func(*Settings) bool) error {
	for {
		g, err := s.Get(ctx, name)
		if err != nil {
			return err
		}
		if g.Import.Source != source {
			return refuseImport(g.holder(), ErrNotImported)
		}
		attached := g.Policies
		next := Settings{Policies: attached, Disabled: g.Disabled, Import: g.Import}
		if !change(&next) {
			return nil
		}
		g.Policies, g.Disabled, g.Import = next.Policies, next.Disabled, next.Import
		if err := s.write(ctx, g, attached); foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
}

// withRotation completes a provenance of release 0.9.0, which has neither a basis nor the field Rotated. If such an
// identity was changed in Foci and has got a new secret, that secret may have been chosen in Foci.
func (m Import) withRotation(hasNewSecret bool) Import {
	m.Rotated = m.Rotated || m.Basis == "" && m.Changed && hasNewSecret
	return m
}

func (user *User) provenance() Import { return user.Import.withRotation(user.Origin != "") }
