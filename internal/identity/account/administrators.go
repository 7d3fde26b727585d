package account

import (
	"context"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// Administrators refuses any change that would leave a node's console without a known administrator. Call the method for the
// changed record before you store the change.
//
// The administrators are the users whose admin right is in effect, and the person who makes the change. Other people
// from an OpenID provider do not count, because a provider's rule for a role does not prove that anybody can log in. A
// cluster without administrators accepts every change.
type Administrators struct {
	Users Users
	// Actor is the login that makes the change. It is zero in a console without logins.
	Actor Identity
	// Denied, unless it is nil, returns an error for a user on the deny list.
	Denied func(rights.Principal) error
}

// ErrLastAdministrator is the refusal of [Administrators].
var ErrLastAdministrator error = &foci.Error{
	Kind: foci.PreconditionFailed, Msg: "nothing was changed, because the console would lose its last administrator",
	Fix: "first make another user an administrator, or let another administrator make this change",
}

// CheckUser checks a change of a user's access. A removal has the same effect as disabling the user.
func (a Administrators) CheckUser(ctx context.Context, name string, change func(*Access)) error {
	user, _, err := a.Users.existing(ctx, name)
	if err != nil {
		return err
	}
	access, err := user.access()
	if err != nil {
		return nil // The user cannot log in.
	}
	change(&access)
	changed := *user
	if err := a.Users.setAccess(ctx, &changed, access); err != nil {
		return err
	}
	r := a.Users.lister()
	if was, err := a.isAdmin(ctx, r, user); err != nil || !was {
		return err
	}
	if stays, err := a.isAdmin(ctx, r, &changed); err != nil || stays {
		return err
	}
	if is, err := a.isAdminPerson(ctx, r); err != nil || is {
		return err
	}
	other, err := a.findAdmin(ctx, r, name)
	switch {
	case err != nil:
		return err
	case other == nil:
		return ErrLastAdministrator
	}
	// Two administrators could remove each other at the same time. Each request therefore rewrites the record of the
	// administrator who is to remain, without changing it. The other request's compare-and-set of that record then
	// fails.
	return a.Users.write(ctx, other, other.Version)
}

// CheckPolicy checks a new text of a policy.
func (a Administrators) CheckPolicy(ctx context.Context, name string, text []byte) error {
	if _, err := CheckPolicy(name, text); err != nil {
		return err
	}
	compiled := iam.LoadIdentityPolicy(text, nil)
	if !compiled.HasDeny() {
		return nil
	}
	after := a.Users.lister()
	after.records.policies.Set(name, cachedPolicy{true, compiled}, after.now)
	return a.check(ctx, after)
}

// CheckUserGroup checks new policies of a user group.
func (a Administrators) CheckUserGroup(ctx context.Context, name string, policies []string) error {
	after := a.Users.lister()
	after.records.groups.Set(name, &UserGroup{Name: name, Policies: policies}, after.now)
	return a.check(ctx, after)
}

// CheckRole checks a change of a role. The role is nil for a removal.
func (a Administrators) CheckRole(ctx context.Context, name string, role *Role) error {
	if a.Actor.Provider == "" { // Users have no roles in the console.
		return nil
	}
	after := a.Users.lister()
	after.records.roles.Set(name, role, after.now)
	return a.check(ctx, after)
}

// CheckProvider checks a change of an OpenID provider. The provider is nil for a removal.
func (a Administrators) CheckProvider(ctx context.Context, name string, p *openid.Provider) error {
	if a.Actor.Provider != name {
		return nil
	}
	if p != nil && p.ClientID == "" { // Such a provider offers no login.
		p = nil
	}
	after := a.Users.lister()
	after.records.providers.Set(name, p, after.now)
	return a.check(ctx, after)
}

// check fails if a change would remove the last administrator. The resolver in the after argument sees the records as
// they would be after the change.
func (a Administrators) check(ctx context.Context, after resolver) error {
	if stays, err := a.hasAdmin(ctx, after); err != nil || stays {
		return err
	}
	if had, err := a.hasAdmin(ctx, a.Users.lister()); err != nil || !had {
		return err
	}
	return ErrLastAdministrator
}

func (a Administrators) hasAdmin(ctx context.Context, r resolver) (bool, error) {
	if is, err := a.isAdminPerson(ctx, r); err != nil || is {
		return is, err
	}
	user, err := a.findAdmin(ctx, r, "")
	return user != nil, err
}

// findAdmin returns a user who is an administrator and is not the excluded user, or nil.
func (a Administrators) findAdmin(ctx context.Context, r resolver, except string) (*User, error) {
	for user, err := range a.Users.All(ctx) {
		if err != nil {
			return nil, err
		}
		if user.Name == except {
			continue
		}
		if is, err := a.isAdmin(ctx, r, user); err != nil || is {
			return user, err
		}
	}
	return nil, nil
}

func (a Administrators) isAdmin(ctx context.Context, r resolver, user *User) (bool, error) {
	has, _ := rights.Parse(user.Rights) // A user with malformed rights cannot log in.
	if user.Disabled || user.Held || !has.Allows(rights.Admin, "") || a.Denied != nil && a.Denied(rights.Client(user.Name)) != nil {
		return false, nil
	}
	c := &Client{Rights: has}
	err := r.restrict(ctx, c, user)
	return c.Rights.Allows(rights.Admin, ""), err
}

// isAdminPerson reports whether the actor is from an OpenID provider, and would be an administrator after a new login.
func (a Administrators) isAdminPerson(ctx context.Context, r resolver) (bool, error) {
	if a.Actor.Provider == "" {
		return false, nil
	}
	id := a.Actor
	id.Since = r.now.Unix()
	c, err := r.resolve(ctx, id)
	if errors.Is(err, ErrRevoked) || errors.Is(err, ErrExpired) {
		return false, nil
	}
	return c.Rights.Allows(rights.Admin, ""), err
}
