package account

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
)

// ResolveLogin is like [Directory.Resolve] for a console login that ends at the given time.
//
// A later login can revoke a role of this login only if the person's history lists that role. Release 0.5.0 kept no
// history, so a login made under that release may hold a role that the person is known to have lost. The [Client] of
// such a login expires with the login, and so do the keys, sessions and links that the client creates.
func (b *Directory) ResolveLogin(ctx context.Context, id Identity, ends, now time.Time) (*Client, error) {
	c, err := b.Resolve(ctx, id, now)
	if err != nil || id.Provider == "" || id.KeyID != "" || !ends.Before(latest(c.Expires, c.keyEnd)) { // Lost roles are removed from keys directly.
		return c, err
	}
	tracked, err := resolver{Directory: b, now: now}.tracksRoles(ctx, c.Identity)
	if err != nil {
		return nil, err
	}
	if !tracked {
		c.endBy(ends)
		c.keyEnd, c.EndsWithLogin = earliest(c.keyEnd, c.Expires), true
	}
	return c, nil
}

// tracksRoles reports whether the person's history would record the loss of each role of an identity.
func (r resolver) tracksRoles(ctx context.Context, id Identity) (bool, error) {
	h, err := load(ctx, r, r.records.histories, id.Owner(), r.reader.readHistory)
	if err != nil {
		return false, err
	}
	unlisted := slices.ContainsFunc(id.Roles, func(g RoleGrant) bool { return !slices.Contains(h.Held, g.Name) })
	if unlisted && !r.fresh { // The cached history may be older than the login.
		r.fresh = true
		return r.tracksRoles(ctx, id)
	}
	return !unlisted, nil
}

// errKeyTooLong refuses a key that would outlive the client.
func (c *Client) errKeyTooLong() error {
	end := c.KeyLimit().UTC().Format(time.RFC3339)
	if c.EndsWithLogin && c.KeyLimit().Equal(c.Expires) {
		return &foci.Error{
			Kind: foci.Invalid, Msg: "the key cannot outlive this login, which ends at " + end + ", because the cluster has no record of the login's roles",
			Fix: "choose an earlier expiry, or log in again",
		}
	}
	return &foci.Error{
		Kind: foci.Invalid, Msg: "the key cannot outlive your roles, and a key can hold them only until " + end,
		Fix: "choose an earlier expiry, or ask an administrator to raise the role's maximum duration for keys",
	}
}
