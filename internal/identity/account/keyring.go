package account

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/table"
)

// keyring is the record of an owner's named keys.
//
// A user's keys must stop working when the user is removed, even if the name is used again. An ID in the user's record
// cannot ensure that, because release 0.4.0 dropped unknown fields when it rewrote the record. That release did keep
// the sealed secrets, and no two users ever share a sealed secret. A keyring therefore belongs to the user who has one
// of the secrets in Anchors, and [Users.Renew] adds each new secret to Anchors before it changes the user's record.
type keyring struct {
	Anchors []string    `json:"anchors,omitempty"` // Anchors holds the fingerprints of the user's secrets.
	Keys    []storedKey `json:"keys"`

	version foci.Version // version is zero if the record does not exist.
}

// storedKey is one named key.
type storedKey struct {
	Name    string    `json:"name"`
	ID      string    `json:"id"`
	Rights  *string   `json:"rights,omitempty"` // Rights holds the key's limit and policies; see [encodeKeyRights].
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"`
	Secret  Secret    `json:"secret"`
	Login   *Identity `json:"login,omitempty"` // Login is the login with which a person has created the key.
	// AccessKey is the chosen access key, or "". The key works only while the claim of that access key holds the key's ID.
	AccessKey string `json:"access_key,omitempty"`
	// FirstID is set if the key's ID has changed because the key got a new secret. It is the key's first ID, which the
	// claim still holds.
	FirstID string `json:"first_id,omitempty"`
	Import  Import `json:"import,omitzero"`
}

// claimedID returns the value of [claim.KeyID] that points to the key.
func (k *storedKey) claimedID() string { return cmp.Or(k.FirstID, k.ID) }

// accessKey returns the only access key under which the key works.
func (k *storedKey) accessKey(owner string) string {
	return cmp.Or(k.AccessKey, namedAccessKey(owner, k.Name))
}

// purpose binds the secret to its key.
func (k *storedKey) purpose(owner string) string {
	return fmt.Sprintf("foci s3 named key %q %q", owner, k.ID)
}

// find returns the key with the given ID, or nil.
func (r *keyring) find(id string) *storedKey {
	if i := slices.IndexFunc(r.Keys, func(k storedKey) bool { return k.ID == id }); i >= 0 {
		return &r.Keys[i]
	}
	return nil
}

func (r *keyring) remove(id string) {
	r.Keys = slices.DeleteFunc(r.Keys, func(k storedKey) bool { return k.ID == id })
}

// fingerprints identifies the user's secrets.
func (user *User) fingerprints() (all []string) {
	for _, s := range user.Secrets {
		all = append(all, fingerprint(s.Sealed))
	}
	return all
}

// belongsTo reports whether the keys were made for this user, and not for a removed user of the same name.
func (r *keyring) belongsTo(user *User) bool { return r.hasAnchor(user.fingerprints()) }

func (r *keyring) hasAnchor(fingerprints []string) bool {
	return slices.ContainsFunc(fingerprints, func(f string) bool { return slices.Contains(r.Anchors, f) })
}

// maxSpareAnchors limits the anchors that match none of the user's present secrets. Such anchors are kept because
// an unfinished rotation may still need them.
const maxSpareAnchors = 8

// anchor ties the keyring to the user's secrets and to the given fingerprints.
func (r *keyring) anchor(user *User, more ...string) {
	own := user.fingerprints()
	spare := slices.DeleteFunc(slices.Concat(more, r.Anchors), func(f string) bool { return slices.Contains(own, f) })
	r.Anchors = append(spare[:min(len(spare), maxSpareAnchors)], own...)
}

// anchorKeys keeps a user's keys valid after the user gets a new secret.
func (u Users) anchorKeys(ctx context.Context, user *User, next Secret) error {
	keyrings := u.keyringTable()
	keyrings.IgnoreDamage = true // A damaged keyring must not prevent a rotation.
	return u.updateKeyring(ctx, keyrings, user.Name, func(ring *keyring) (table.Action, error) {
		if !ring.belongsTo(user) {
			return table.Keep, nil
		}
		ring.anchor(user, fingerprint(next.Sealed))
		return table.Put, nil
	})
}

// AdoptKeys ties a restored keyring to the present user of that name, if the keyring belonged to the backup's user. The
// argument named former holds the [Fingerprints] of the backup's user. The call can be repeated, and does nothing if
// the user does not exist.
func (u Users) AdoptKeys(ctx context.Context, name string, former []string) error {
	user, _, err := u.read(ctx, name)
	if err != nil || user == nil || len(user.Secrets) == 0 {
		return err
	}
	ring, err := u.readKeyring(ctx, name)
	switch {
	case err != nil && foci.KindOf(err) != foci.Corrupt: // A damaged keyring must not prevent a restore.
		return err
	case err != nil || !ring.hasAnchor(former):
		return nil
	}
	ring.anchor(user)
	return u.writeKeyring(ctx, name, ring)
}

func (u Users) keyringTable() table.Table[keyring] {
	return table.New[keyring](u.Session, reserved.Bucket, reserved.AccessKeys)
}

// readKeyring returns an empty keyring if the record does not exist.
func (u Users) readKeyring(ctx context.Context, owner string) (*keyring, error) {
	ring, version, err := u.keyringTable().Get(ctx, owner)
	ring.version = version
	return &ring, err
}

// writeKeyring stores a keyring if the record has not changed since it was read. It deletes an empty keyring.
func (u Users) writeKeyring(ctx context.Context, owner string, ring *keyring) error {
	if len(ring.Keys) > 0 {
		_, err := u.keyringTable().Put(ctx, owner, *ring, ring.version)
		return err
	}
	err := u.keyringTable().DeleteIf(ctx, owner, ring.version)
	if err == nil {
		u.dropUses(ctx, owner)
	}
	return err
}

// updateKeyring is like [table.Table.Update], but deletes an empty keyring instead of storing it.
func (u Users) updateKeyring(ctx context.Context, keyrings table.Table[keyring], owner string, change func(*keyring) (table.Action, error)) error {
	var action table.Action
	err := keyrings.Update(ctx, owner, func(ring *keyring, version foci.Version) (_ table.Action, err error) {
		ring.version = version
		action, err = change(ring)
		if action == table.Put && len(ring.Keys) == 0 {
			action = table.Delete
		}
		return action, err
	})
	if err == nil && action == table.Delete {
		u.dropUses(ctx, owner)
	}
	return err
}

// narrowToKey applies the limits of the key c.Identity.KeyID to the rights of its owner. The user is nil for a person.
func (c *Client) narrowToKey(ring *keyring, user *User) (err error) {
	k := ring.find(c.Identity.KeyID)
	if k == nil || user != nil && !ring.belongsTo(user) {
		return refuse(ErrRevoked, "the access key was removed")
	}
	if k.isDisabled() {
		return refuse(ErrRevoked, "the access key is disabled")
	}
	var policies []string
	if c.Limit, policies, err = k.scope(); err != nil {
		return err
	}
	c.KeyPolicies = attachments("key "+k.Name, policies, false)
	// A key never gets the admin right. With that right, it could create a user and escape its limit and expiry.
	if c.Rights = c.Rights.Intersect(rights.Data()); c.Limit != nil {
		c.Rights = c.Rights.Intersect(*c.Limit)
	}
	c.endBy(k.Expires)
	c.Identity.Key, c.restricted = k.Name, k.Rights != nil || !k.Expires.IsZero()
	return nil
}
