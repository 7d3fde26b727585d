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
	Disabled bool
}

var errDisabled = refuse(ErrRevoked, "the user is disabled")

// Change changes a user's access, and keeps the user's secrets and keys. It calls change with the current settings, and
// again whenever another request has changed the record first. It fails with NotFound if the user or a newly attached
// policy does not exist.
func (u Users) Change(ctx context.Context, name string, change func(*Access)) error {
	for {
		user, version, err := u.existing(ctx, name)
		if err != nil {
			return err
		}
		a := Access{Policies: slices.Clone(user.Policies), Disabled: user.Disabled}
		if a.Rights, err = rights.Parse(user.Rights); err != nil {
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
	policies, err := Policies{u.Session}.checkAttached(ctx, a.Policies, user.Policies)
	if err != nil {
		return err
	}
	user.Rights, user.Policies, user.Disabled = a.Rights.String(), policies, a.Disabled
	return nil
}
