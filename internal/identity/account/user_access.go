package account

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Access holds the settings that determine what a user may do.
type Access struct {
	Rights   rights.Rights
	Policies []string // Policies names identity policies.
	Groups   []string // Groups names user groups.
	Disabled bool
}

// access returns a copy of the user's settings.
func (user *User) access() (Access, error) {
	r, err := rights.Parse(user.Rights)
	return Access{r, slices.Clone(user.Policies), slices.Clone(user.Groups), user.Disabled}, err
}

var errDisabled = refuse(ErrRevoked, "the user is disabled")

// Change changes a user's access, and keeps the user's secrets and keys. It calls the change function with the current
// settings, and again whenever another request has changed the record first. It fails with NotFound if the user, a
// newly attached policy or a new user group does not exist.
func (u Users) Change(ctx context.Context, name string, change func(*Access)) error {
	for {
		user, version, err := u.existing(ctx, name)
		if err != nil {
			return err
		}
		a, err := user.access()
		if err != nil {
			return err
		}
		change(&a)
		if err := u.setAccess(ctx, user, a); err != nil {
			return err
		}
		if err := u.write(ctx, user, version); foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
}

// setAccess validates the settings, and copies them to the user.
func (u Users) setAccess(ctx context.Context, user *User, a Access) error {
	policies, err := Policies{u.Session}.checkAtMost(ctx, MaxUserPolicies, a.Policies, user.Policies)
	if err != nil {
		return err
	}
	groups, err := UserGroups{u.Session}.checkJoined(ctx, a.Groups, user.Groups)
	if err != nil {
		return err
	}
	user.Rights, user.Policies, user.Groups, user.Disabled = a.Rights.String(), policies, groups, a.Disabled
	user.Import.noteChange()
	return nil
}
