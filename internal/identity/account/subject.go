package account

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
)

// Subject names a client whose access an administrator wants to examine.
type Subject struct {
	// User is the name of a user. With Key, it can also be the name of a person; see [Identity.Owner].
	User string
	Key  string // Key is the name of one of User's named keys.
	// Roles lists the one role that User assumes, or the roles of a person if User is empty.
	Roles  []string
	Claims map[string]string // Claims holds the claims of that person.
}

// Check fails with Invalid unless the fields fit together.
func (s *Subject) Check() error {
	switch {
	case s.User == "" && len(s.Roles) == 0:
		return foci.Errorf(foci.Invalid, "name a user or a role")
	case s.Key != "" && (s.User == "" || len(s.Roles) > 0):
		return foci.Errorf(foci.Invalid, "a named key belongs to a user and cannot assume a role: name a user and no role")
	case s.User != "" && (len(s.Roles) > 1 || len(s.Claims) > 0):
		return foci.Errorf(foci.Invalid, "a user has no claims, and assumes only one role at a time: leave out the user to describe a person")
	}
	return nil
}

var errNotListed = errors.New("the user may not assume the role")

// HasNoAccess reports whether an error of [Users.Describe] means that the subject, rather than the caller, is denied access.
func HasNoAccess(err error) bool {
	return errors.Is(err, ErrRevoked) || errors.Is(err, ErrExpired) || errors.Is(err, errNotListed)
}

// Describe returns a subject's present client, without secrets. It checks no credentials, so use the
// client only to explain decisions. Describe fails with NotFound if the user, the key or a role does not exist, and with
// Denied if the subject has no access at all; see [HasNoAccess].
func (u Users) Describe(ctx context.Context, s Subject) (*Client, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	r := u.lister()
	id := Identity{User: s.User, Since: r.now.Unix()}
	for _, name := range s.Roles {
		role, err := Roles{u.Session}.Get(ctx, name)
		if err != nil {
			return nil, err
		}
		g, listed := role.userGrant(s.User)
		if s.User != "" && !listed {
			return nil, foci.Errorf(foci.Denied, "%w %s", errNotListed, name)
		}
		id.Roles = append(id.Roles, g)
	}
	switch {
	case s.User == "":
		return r.describePerson(ctx, id, s.Claims)
	case s.Key != "":
		var err error
		if id, err = u.identityOfKey(ctx, s.User, s.Key); err != nil {
			return nil, err
		}
	default:
		user, err := u.Find(ctx, s.User)
		if err != nil {
			return nil, err
		}
		id.Secret = user.fingerprints()[0]
	}
	c, err := r.resolve(ctx, id)
	if err != nil {
		return nil, err
	}
	return c, c.checkExpiry(r.now)
}

// describePerson returns the client of a person who has just obtained the roles of id.
func (r resolver) describePerson(ctx context.Context, id Identity, claims map[string]string) (*Client, error) {
	c := &Client{Identity: id, Claims: map[string]string{}}
	for name, value := range claims {
		c.Claims[strings.ToLower(name)] = value
	}
	if err := r.applyRoles(ctx, c, func(_ RoleGrant, role *Role) durations { return role.durations() }); err != nil {
		return nil, err
	}
	return c, r.loadPolicies(ctx, c)
}

func (u Users) identityOfKey(ctx context.Context, owner, name string) (Identity, error) {
	ring, err := u.ownedKeyring(ctx, owner)
	if err != nil {
		return Identity{}, err
	}
	i := slices.IndexFunc(ring.Keys, func(k storedKey) bool { return k.Name == name })
	if i < 0 {
		return Identity{}, errNoKey(owner, name)
	}
	return ring.Keys[i].identity(owner), nil
}

func errNoKey(owner, name string) error {
	return &foci.Error{Kind: foci.NotFound, Where: "user " + owner, Msg: fmt.Sprintf("there is no key named %q", foci.Clip(name)), Fix: "list the keys", Command: "foci access-key ls"}
}

// identity returns the identity of the key's holder.
func (k *storedKey) identity(owner string) Identity {
	id := Identity{User: owner}
	if k.Login != nil {
		id = *k.Login
	}
	id.KeyID = k.ID
	return id
}
