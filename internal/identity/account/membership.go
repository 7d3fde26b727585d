package account

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
)

// Release 0.5.0 could not read a role that has a policy. When that release removed a user, it therefore left the user's
// name in such a role, and it could later create another user of the same name. The role stores the origin of each of
// its users, so that the new user does not inherit the role.

// admits reports whether a user may assume the role.
func (r *Role) admits(user *User) bool {
	return slices.Contains(r.Users, user.Name) && (len(r.Policies) == 0 || user.hasOrigin(r.origins[user.Name]))
}

// dropFormerUsers removes each listed name whose user was removed or was replaced by another user of the same name. It
// does not store the role.
func (s Roles) dropFormerUsers(ctx context.Context, r *Role) error {
	if len(r.Policies) == 0 {
		return nil
	}
	var kept []string
	for _, name := range r.Users {
		user, _, err := Users{Session: s.Session}.read(ctx, name)
		switch {
		case foci.KindOf(err) == foci.Corrupt, user != nil && r.admits(user):
			kept = append(kept, name)
		case err != nil:
			return err
		default:
			delete(r.memberships, name)
			delete(r.origins, name)
		}
	}
	r.Users = kept
	return nil
}

// userOrigins returns the origins to store when the role r replaces the role in the old argument. It fails with
// NotFound if a newly listed user does not exist.
func (s Roles) userOrigins(ctx context.Context, r, old *Role) (map[string]string, error) {
	origins, needed := map[string]string{}, len(r.Policies) > 0
	for _, name := range r.Users {
		listed := slices.Contains(old.Users, name)
		if listed && (!needed || len(old.Policies) > 0) {
			origins[name] = old.origins[name]
			continue
		}
		user, err := Users{Session: s.Session}.Find(ctx, name)
		switch kind := foci.KindOf(err); {
		case err == nil:
			origins[name] = user.origin()
		case !listed || kind != foci.NotFound && kind != foci.Corrupt:
			return nil, err
		}
	}
	if !needed {
		return nil, nil
	}
	return origins, nil
}
