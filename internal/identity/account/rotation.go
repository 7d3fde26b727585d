package account

import (
	"context"
	"slices"
	"time"
)

// DefaultGrace is how long a replaced secret stays valid, unless the administrator chooses another period.
const DefaultGrace = 24 * time.Hour

// implicitGrace applies if a record has no expiry for its previous secret. It is how long that secret stays valid after
// the rotation. Releases up to 0.8.0 wrote such records. The period counts from the rotation, so that a restore cannot
// start it again.
const implicitGrace = 30 * 24 * time.Hour

// Rotation says what happens to a user's existing keys when the user gets a new secret. The zero value invalidates the
// replaced secret at once, and keeps the named keys.
type Rotation struct {
	// PreviousEnd is the time until which the replaced secret stays valid. Any even older secret becomes invalid at
	// once.
	PreviousEnd time.Time
	// RevokeAll invalidates the replaced secret at once, regardless of PreviousEnd, and removes the user's named keys.
	RevokeAll bool
}

// Renew gives a user a new secret. A session or a login ends when the secret or named key that requested it stops working.
func (u Users) Renew(ctx context.Context, name, secret string, r Rotation) error {
	user, _, err := u.existing(ctx, name)
	if err != nil {
		return err
	}
	user.Import.noteRotation()
	return u.renew(ctx, user, secret, r, Import{})
}

// renew stores a user's record with a new secret. m is zero unless the secret comes from another store.
func (u Users) renew(ctx context.Context, user *User, secret string, r Rotation, m Import) error {
	sealed, err := u.seal(ctx, purpose(user.Name), secret, m)
	if err != nil {
		return err
	}
	// A keyring belongs to the user only if the new secret is one of its anchors. RevokeAll skips the anchoring, so the
	// single write of the user's record revokes all keys, including a key that a thief is adding at this moment.
	if !r.RevokeAll {
		if err := u.anchorKeys(ctx, user, sealed); err != nil {
			return err
		}
	}
	previous := user.Secrets[0]
	user.Origin = user.origin()
	user.Secrets, user.PreviousEnd = []Secret{sealed}, time.Time{}
	if !r.RevokeAll && r.PreviousEnd.After(time.Now()) {
		user.Secrets, user.PreviousEnd = append(user.Secrets, previous), r.PreviousEnd.UTC()
	}
	if err := u.write(ctx, user, user.Version); err != nil {
		return err
	}
	if r.RevokeAll { // changeKeys deletes a keyring that does not belong to the user. This only frees space.
		_ = u.changeKeys(ctx, user.Name, func(*keyring, *User) error { return nil })
	}
	return nil
}

// PreviousUntil returns the expiry of the user's previous secret, or zero if the user has no previous secret that is
// valid at the given time.
func (user *User) PreviousUntil(now time.Time) time.Time {
	if len(user.Secrets) < 2 {
		return time.Time{}
	}
	end := user.PreviousEnd
	if end.IsZero() {
		end = user.Secrets[0].Made.Add(implicitGrace)
	}
	if !now.Before(end) {
		return time.Time{}
	}
	return end
}

// ValidSecrets returns the secrets that authenticate the user at the given time, newest first. An expired secret stays
// in the record, because keyrings and jobs may recognize their user by its fingerprint.
func (user *User) ValidSecrets(now time.Time) []Secret {
	if len(user.Secrets) > 1 && user.PreviousUntil(now).IsZero() {
		return user.Secrets[:1]
	}
	return user.Secrets
}

// hasValidSecret reports whether the secret with the given fingerprint is among the user's valid secrets.
func (user *User) hasValidSecret(wanted string, now time.Time) bool {
	return slices.ContainsFunc(user.ValidSecrets(now), func(s Secret) bool { return fingerprint(s.Sealed) == wanted })
}
