package account

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/ttlcache"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// recordCaches holds the records that many sessions share. A nil value stands for a record that does not exist.
type recordCaches struct {
	users     *ttlcache.Map[*User]
	keyrings  *ttlcache.Map[*keyring]
	histories *ttlcache.Map[history]
	roles     *ttlcache.Map[*Role]
	providers *ttlcache.Map[*openid.Provider]
	listing   *ttlcache.Map[[]*openid.Provider] // listing holds all providers under the empty key.
	policies  *ttlcache.Map[cachedPolicy]
	groups    *ttlcache.Map[*UserGroup]
}

func newRecordCaches() recordCaches {
	return recordCaches{
		ttlcache.New[*User](maxCached, CacheTTL), ttlcache.New[*keyring](maxCached/4, CacheTTL),
		ttlcache.New[history](maxCached, CacheTTL), ttlcache.New[*Role](maxCached, CacheTTL),
		ttlcache.New[*openid.Provider](openid.MaxProviders, CacheTTL), ttlcache.New[[]*openid.Provider](1, CacheTTL),
		ttlcache.New[cachedPolicy](maxCached, CacheTTL), ttlcache.New[*UserGroup](maxCached, CacheTTL),
	}
}

// Resolve returns the client of an earlier login with its present rights, and without secrets. It does not contact
// an OpenID provider. It fails with [ErrRevoked] or [ErrExpired] if the access has ended. The caller must check the deny list.
func (b *Directory) Resolve(ctx context.Context, id Identity, now time.Time) (*Client, error) {
	if id.Temporary {
		return nil, refuse(ErrBadToken, "a session needs its token")
	}
	c, err := b.resolve(ctx, id, now)
	if err == nil {
		err = c.checkExpiry(now)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// resolve computes a client from cached records. If the cached records deny access, it checks again with the stored
// records, because another server may have granted the access after this server has cached a record.
func (b *Directory) resolve(ctx context.Context, id Identity, now time.Time) (*Client, error) {
	c, err := resolver{Directory: b, now: now}.resolve(ctx, id)
	if errors.Is(err, ErrRevoked) {
		return resolver{Directory: b, now: now, fresh: true}.resolve(ctx, id)
	}
	return c, err
}

// resolver computes a client's present rights from its identity.
type resolver struct {
	*Directory
	now   time.Time
	fresh bool     // fresh reports whether to bypass the caches.
	ring  *keyring // ring is the owner's keyring if the caller has read it.
}

// load returns a record, or the zero value if the record does not exist. The function get should use r.reader.
func load[V any](ctx context.Context, r resolver, cache *ttlcache.Map[V], name string, get func(context.Context, string) (V, error)) (V, error) {
	read := func(ctx context.Context) (V, error) {
		v, err := get(ctx, name)
		err = foci.Except(err, foci.NotFound)
		return v, err
	}
	if !r.fresh {
		return cache.Find(ctx, name, r.now, read)
	}
	v, err := read(ctx)
	if err == nil {
		cache.Set(name, v, r.now)
	}
	return v, err
}

func (r resolver) role(ctx context.Context, name string) (*Role, error) {
	if CheckRoleName(name) != nil {
		return nil, nil
	}
	return load(ctx, r, r.records.roles, name, Roles{r.reader.Session}.Get)
}

// resolve returns a client that may have expired.
func (r resolver) resolve(ctx context.Context, id Identity) (c *Client, err error) {
	c = &Client{Name: id.User, Identity: id, stored: id.Derived == ""}
	var user *User
	if id.Provider != "" {
		err = r.resolvePerson(ctx, c)
	} else {
		user, err = r.resolveUser(ctx, c)
	}
	if err != nil {
		return c, err
	}
	return c, r.restrict(ctx, c, user)
}

// restrict applies the limits of a client's named key, and its policies. user is nil unless the client has a user's record.
func (r resolver) restrict(ctx context.Context, c *Client, user *User) error {
	if user != nil {
		if err := r.attachUser(ctx, c, user); err != nil {
			return err
		}
	}
	if c.Identity.KeyID != "" {
		ring, err := r.keyring(ctx, c.Identity.Owner())
		if err != nil {
			return err
		}
		if err := c.narrowToKey(ring, user); err != nil {
			return err
		}
	}
	return r.loadPolicies(ctx, c)
}

func (r resolver) keyring(ctx context.Context, owner string) (*keyring, error) {
	if r.ring != nil {
		return r.ring, nil
	}
	return load(ctx, r, r.records.keyrings, owner, r.reader.readKeyring)
}

// resolveUser sets the rights of a user or of a derived pair. It returns the user's record, if there is one.
func (r resolver) resolveUser(ctx context.Context, c *Client) (*User, error) {
	id := &c.Identity
	user, err := load(ctx, r, r.records.users, id.User, func(ctx context.Context, name string) (*User, error) {
		user, _, err := r.reader.read(ctx, name)
		return user, err
	})
	switch {
	case err != nil:
		return nil, err
	case id.Derived != "":
		if user != nil || !slices.ContainsFunc(r.derived(id.Derived, r.now), func(s plainSecret) bool { return s.fingerprint == id.Secret }) {
			return nil, refuse(ErrRevoked, "the derived key pair is not valid any more")
		}
		_, c.Rights, err = parse(id.Derived)
		c.named = c.Rights.Named()
		return nil, err
	case user == nil || len(user.Secrets) == 0:
		return nil, refuse(ErrRevoked, "the user was removed")
	case user.Disabled:
		return nil, errDisabled
	case user.Held:
		return nil, ErrHeld
	case id.KeyID == "" && !user.hasValidSecret(id.Secret, r.now):
		return nil, refuse(ErrRevoked, "the user was removed, or the user's secret key was replaced")
	case len(id.Roles) > 0:
		return user, r.applyRoles(ctx, c, func(g RoleGrant, role *Role) durations {
			if !role.admits(user) {
				return durations{}
			}
			return role.lifetime(g, role.memberships[id.User])
		})
	}
	c.Rights, err = rights.Parse(user.Rights)
	c.named = c.Rights.Named()
	return user, err
}

// resolvePerson sets the rights of a person from an OpenID provider.
func (r resolver) resolvePerson(ctx context.Context, c *Client) error {
	p, err := load(ctx, r, r.records.providers, c.Identity.Provider, openid.Store{Session: r.reader.Session}.Get)
	switch {
	case err != nil:
		return err
	case p == nil:
		return refuse(ErrRevoked, "the OpenID provider was removed")
	case p.BlockedSince(c.Identity.Subject, c.Identity.Person, c.Identity.BlockStamp):
		return refuse(ErrRevoked, "the person was blocked after the login")
	}
	c.Claims = claimsFrom(p, c.Identity.Claims)
	lost, err := r.lostRoles(ctx, c.Identity)
	if err != nil {
		return err
	}
	return r.applyRoles(ctx, c, func(g RoleGrant, role *Role) (lasts durations) {
		if slices.Contains(lost, g.Name) {
			return lasts
		}
		for _, rule := range p.Rules {
			if rule.Role == role.Name {
				lasts = cmp.Or(lasts, role.lifetime(g, rule.ID))
			}
		}
		return lasts
	})
}

// applyRoles gives a client the rights of each role that exists, is still granted, and has not ended. It sets the
// client's expiry even when it fails with [ErrExpired]. The function lifetime returns how long a grant lasts, or zero
// if the grant was withdrawn.
func (r resolver) applyRoles(ctx context.Context, c *Client, lifetime func(RoleGrant, *Role) durations) error {
	id, since := &c.Identity, time.Unix(c.Identity.Since, 0).UTC()
	var current []RoleGrant
	for _, g := range id.Roles {
		role, err := r.role(ctx, g.Name)
		if err != nil {
			return err
		}
		var lasts durations
		if role != nil {
			lasts = lifetime(g, role)
		}
		c.maxDuration = max(c.maxDuration, lasts.session)
		end := lasts.end(id)
		c.Expires = latest(c.Expires, end)
		if lasts.session == 0 || !r.now.Before(end) {
			c.addInactiveRole(g, role)
			continue
		}
		more, err := rights.Parse(role.Rights)
		if err != nil {
			return err
		}
		current, c.Rights = append(current, g), c.Rights.Union(more)
		c.named = append(c.named, more.Named()...)
		c.Policies = append(c.Policies, attachments("role "+g.Name, role.Policies, false)...)
		c.firstEnd = earliest(c.firstEnd, end)
		c.keyEnd = latest(c.keyEnd, since.Add(lasts.key))
		c.minDuration = min(cmp.Or(c.minDuration, lasts.session), lasts.session)
	}
	switch {
	case c.maxDuration == 0:
		return refuse(ErrRevoked, "the role was removed, or is not granted any more")
	case len(current) == 0:
		return expiredAt(c.Expires)
	case len(current) == 1:
		c.Name = rolePrefix + current[0].Name
	default:
		c.Name = "oidc/" + id.Provider + "/" + id.Subject
	}
	id.Roles = current
	return nil
}
