package account

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/remote/job"
)

// origin returns a value that distinguishes this user from all earlier and later users of the same name. It is the
// fingerprint of the user's oldest known secret. The user must have a secret.
func (user *User) origin() string {
	if user.Origin != "" {
		return user.Origin
	}
	return fingerprint(user.Secrets[len(user.Secrets)-1].Sealed)
}

// hasOrigin reports whether this is the user for whom [User.origin] returned the given value.
func (user *User) hasOrigin(origin string) bool {
	return origin != "" && (user.Origin == origin || slices.Contains(user.fingerprints(), origin))
}

// Origin returns the value that [Users.RequireOrigin] needs to recognize a user later. It is empty for a derived pair.
// Origin fails with NotFound if the user does not exist, and with Denied if id names a secret or a key that the user lacks.
func (u Users) Origin(ctx context.Context, id Identity) (string, error) {
	if id.Derived != "" {
		return "", nil
	}
	user, _, err := u.existing(ctx, id.User)
	if err != nil {
		return "", err
	}
	if id.KeyID == "" && id.Secret != "" && !user.hasValidSecret(id.Secret, time.Now()) {
		return "", refuse(ErrRevoked, "the user's secret key was replaced")
	}
	if id.KeyID != "" {
		ring, err := u.readKeyring(ctx, id.User)
		if err != nil {
			return "", err
		}
		if err := (&Client{Identity: id}).narrowToKey(ring, user); err != nil {
			return "", err
		}
	}
	return user.origin(), nil
}

// RequireOrigin fails with Denied unless a name still belongs to the user for whom [Users.Origin] returned the given
// value.
func (u Users) RequireOrigin(ctx context.Context, name, origin string) error {
	user, _, err := u.read(ctx, name)
	switch {
	case err != nil:
		return err
	case user == nil && origin == "":
		return nil
	case user != nil && user.hasOrigin(origin):
		return nil
	}
	return refuse(ErrRevoked, "the user was removed, and the name may belong to another user")
}

// PresentOwner is like [Users.Present] for the owner of a job. It also fails with Denied if the name belongs to a later user.
func (u Users) PresentOwner(ctx context.Context, o *job.Owner) (*Client, error) {
	c, err := u.Present(ctx, o.Name, o.Rights, o.RequiredKey(), time.Now())
	if err != nil || o.Origin == "" {
		return c, err
	}
	return c, u.RequireOrigin(ctx, o.Name, o.Origin)
}
