package account

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

// Policies, ACLs, destinations and the rules of providers refer to users and roles by name, and remain after the user
// or role is removed. No search can find all such grants, because a policy variable or the ACL of any object can hold a
// grant. The cluster therefore remembers every removed name, and gives the name to a new user or role only if an
// administrator explicitly asks for that, which is called taking over the name.

// ErrRemovedName is the cause of a refusal to create a user or a role whose name belonged to a removed user or role.
var ErrRemovedName = errors.New("the name was removed")

// errRemovedName returns the refusal for a name. The noun is "user" or "role".
func errRemovedName(noun, name string) error {
	return &foci.Error{
		Kind: foci.PreconditionFailed, Where: noun + " " + name, Err: foci.Cause(ErrRemovedName),
		Msg: "the name belonged to a removed " + noun + ", whose remaining grants would pass to the new " + noun,
		Fix: "choose another name, or take over the name and its grants",
	}
}

// WasRemoved reports whether a name belonged to a user or to a named key that was removed, and has not been taken over.
func (u Users) WasRemoved(ctx context.Context, name string) (bool, error) {
	user, _, err := u.read(ctx, name)
	if err != nil || user == nil || len(user.Secrets) > 0 {
		return false, err
	}
	k, err := u.claimedKey(ctx, user)
	return k == nil && err == nil, err
}

// WasRemoved reports whether a name belonged to a role that was removed. The caller must know that no role has the name.
func (s Roles) WasRemoved(ctx context.Context, name string) (bool, error) {
	_, err := s.Session.Stat(ctx, reserved.Name(reserved.RemovedRoles, name))
	if foci.KindOf(err) != foci.NotFound {
		return err == nil, err
	}
	// Releases before 0.9.0 did not record a removal. A rule can be added only for an existing role, so a remaining rule
	// proves that the role was removed.
	providers, err := s.Providers(ctx, name)
	return len(providers) > 0, err
}

// Providers returns the names of the OpenID providers that have a rule for a role.
func (s Roles) Providers(ctx context.Context, role string) (names []string, err error) {
	all, err := openid.Store{Session: s.Session}.All(ctx)
	for _, p := range all {
		if slices.ContainsFunc(p.Rules, func(r openid.Rule) bool { return r.Role == role }) {
			names = append(names, p.Name)
		}
	}
	return names, err
}

// markRemoved records that a name has been used by a role. The marker stays forever, and has no effect while a role has
// the name.
func (s Roles) markRemoved(ctx context.Context, name string) error {
	_, err := s.Session.Put(ctx, reserved.Name(reserved.RemovedRoles, name), strings.NewReader(""), 0, client.PutOptions{})
	return err
}
