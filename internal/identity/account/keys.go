package account

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Limits of named keys.
const (
	MaxKeys    = 1000 // MaxKeys limits the keys of one owner.
	MaxKeyName = 32   // MaxKeyName keeps an access key within the 128 bytes that AWS allows.
)

// keyPrefix starts the access key of a named key.
const keyPrefix = "key" + separator + separator

// IsNamedKey reports whether an access key has the form of a named key. A chosen access key does not have that form.
func IsNamedKey(access string) bool { return strings.HasPrefix(access, keyPrefix) }

func namedAccessKey(owner, name string) string {
	return keyPrefix + owner + separator + separator + name
}

// parseNamedKey is the inverse of namedAccessKey.
func parseNamedKey(access string) (owner, name string, ok bool) {
	owner, name, _ = strings.Cut(strings.TrimPrefix(access, keyPrefix), separator+separator)
	return owner, name, IsNamedKey(access) && auth.CheckClientName(owner) == nil && CheckKeyName(name) == nil
}

// CheckKeyName fails with Invalid unless name can be the name of a named key.
func CheckKeyName(name string) error { return checkShortName("key", name, MaxKeyName) }

func checkShortName(kind, name string, limit int) error {
	if auth.CheckName(name) != nil || len(name) > limit || strings.ContainsAny(name[:1], "-._") {
		return foci.Errorf(foci.Invalid, "%s name %q: want 1 to %d letters, digits, '-', '.' or '_', starting with a letter or a digit", kind, foci.Clip(name), limit)
	}
	return nil
}

// KeySpec describes a new named key.
type KeySpec struct {
	Name    string
	Limit   *rights.Rights // Limit narrows the owner's rights, unless it is nil.
	Expires time.Time      // Expires is zero for a key that does not expire.
	// Policies names identity policies. If there are any, the key may do only what they allow.
	Policies []string
	// AccessKey, unless it is empty, replaces the access key that Foci would make. Only administrators may choose it.
	AccessKey string
	Disabled  bool
}

// Key describes a named key, without its secret.
type Key struct {
	User      string // User is the key's owner; see [Identity.Owner].
	Person    string // Person is the display name of an owner from an OpenID provider.
	Subject   string // Subject identifies that owner at the provider.
	Name      string
	AccessKey string
	Limit     *rights.Rights
	Policies  []string
	Created   time.Time
	Expires   time.Time // Expires is the key's expiry, or the end of a person's roles if that is earlier.
	// Revoked is true if the person is blocked, if the person has lost all roles of the key, or if the key did not get
	// its chosen access key.
	Revoked  bool
	Disabled bool
	LastUsed time.Time // LastUsed can lag by up to [UseInterval]. It is zero if no use was recorded.
	Import   Import

	id     string
	secret Secret
}

// HasSet reports whether the key has set the notification rule or the access log with the given owner. A key that gets a
// new secret keeps only its name, so the name counts too.
func (k *Key) HasSet(o job.Owner) bool {
	return o.Name == k.User && (o.Key == k.id || o.KeyName == k.Name)
}

// IsExpired reports whether the key has expired at the given time.
func (k *Key) IsExpired(now time.Time) bool { return !k.Expires.IsZero() && !k.Expires.After(now) }

// IsChosen reports whether an administrator has chosen the access key.
func (k *Key) IsChosen() bool { return !IsNamedKey(k.AccessKey) }

// Check fails with Invalid unless the key can be created at the given time.
func (k *KeySpec) Check(now time.Time) error {
	if k.AccessKey != "" {
		if err := CheckAccessKey(k.AccessKey); err != nil {
			return err
		}
	}
	switch {
	case k.Limit != nil && k.Limit.Allows(rights.Admin, ""):
		return &foci.Error{Kind: foci.Invalid, Msg: "a named key cannot have the admin right, because it could then create wider keys", Fix: "use a user or a role for administration"}
	case !k.Expires.IsZero() && !k.Expires.After(now):
		return foci.Errorf(foci.Invalid, "the expiry %s is in the past", k.Expires.UTC().Format(time.RFC3339))
	case k.Expires.UTC().Year() > 9999:
		return foci.Errorf(foci.Invalid, "the expiry is after the year 9999")
	}
	return CheckKeyName(k.Name)
}

// AddKey gives a user a named key. It fails with PreconditionFailed if the user has a key of that name, or if the
// chosen access key is in use.
func (u Users) AddKey(ctx context.Context, user string, k KeySpec, secret string) (Pair, error) {
	if err := CheckName(user); err != nil {
		return Pair{}, err
	}
	return u.addKey(ctx, Identity{User: user}, k, secret, Import{})
}

// AddOwnKey is like [Users.AddKey] for a request of the key's owner. It fails with Denied unless the client may
// manage keys. The key of an OpenID person expires at [Client.KeyLimit] at the latest, because Foci does not learn
// when the person leaves the provider.
func (u Users) AddOwnKey(ctx context.Context, c *Client, k KeySpec, secret string) (Pair, error) {
	switch limit := c.KeyLimit(); {
	case !c.MayManageKeys():
		return Pair{}, &foci.Error{Kind: foci.Denied, Msg: "these credentials may not create access keys", Fix: "log in with a user's own secret key, or with an OpenID provider"}
	case k.AccessKey != "":
		return Pair{}, &foci.Error{Kind: foci.Denied, Msg: "only an administrator may choose an access key", Fix: "leave out the access key, or ask an administrator"}
	case !limit.IsZero() && limit.Before(time.Now()):
		return Pair{}, &foci.Error{Kind: foci.Invalid, Msg: "this login is older than the maximum duration of your keys, so a new key would already have expired", Fix: "log out, and log in again"}
	case k.Expires.IsZero():
		k.Expires = limit
	case !limit.IsZero() && k.Expires.After(limit):
		return Pair{}, c.errKeyTooLong()
	}
	return u.addKey(ctx, c.FullIdentity(), k, secret, Import{})
}

func (u Users) addKey(ctx context.Context, creator Identity, spec KeySpec, secret string, m Import) (Pair, error) {
	u.Session = peer.With(u.Session, peer.Options{Ordinary: true})
	now, owner := time.Now().UTC(), creator.Owner()
	if err := spec.Check(m.earliestExpiry(now)); err != nil {
		return Pair{}, err
	}
	policies, err := Policies{u.Session}.checkAttached(ctx, spec.Policies, nil)
	if err != nil {
		return Pair{}, err
	}
	k := storedKey{
		Name: spec.Name, ID: rand.Text(), Rights: encodeKeyRights(spec.Limit, policies, spec.Disabled), Created: now, Expires: spec.Expires.UTC(),
		AccessKey: spec.AccessKey, Import: m,
	}
	if creator.Provider != "" {
		k.Login = &creator
	}
	insert := func(ring *keyring, user *User) (err error) {
		if user == nil { // A person's keys all expire, and would otherwise accumulate.
			ring.Keys = slices.DeleteFunc(ring.Keys, func(old storedKey) bool { return old.Expires.Before(now) })
		}
		i, taken := slices.BinarySearchFunc(ring.Keys, k.Name, func(old storedKey, name string) int { return strings.Compare(old.Name, name) })
		switch {
		case user != nil && creator.Secret != "" && !user.hasValidSecret(creator.Secret, now):
			return refuse(ErrRevoked, "the user's secret key was replaced")
		case taken:
			return &foci.Error{Kind: foci.PreconditionFailed, Where: "user " + owner, Msg: "the key " + k.Name + " already exists", Fix: "choose another name, or remove that key first"}
		case len(ring.Keys) >= MaxKeys:
			return &foci.Error{Kind: foci.TooLarge, Where: "user " + owner, Msg: fmt.Sprintf("there are %d named keys, which is the limit", MaxKeys), Fix: "remove an unused or expired key"}
		}
		k.Secret, err = u.seal(ctx, k.purpose(owner), secret, m)
		ring.Keys = slices.Insert(ring.Keys, i, k)
		return err
	}
	if k.AccessKey == "" {
		err = u.changeKeys(ctx, owner, insert)
	} else {
		err = u.addChosenKey(ctx, owner, &k, insert)
	}
	if err != nil {
		return Pair{}, err
	}
	return Pair{k.accessKey(owner), secret}, nil
}

// RemoveKey removes a named key, and thereby ends its sessions. It fails with NotFound if there is no such key.
// Package delivery wraps it, and also handles the key's notification rules and access logs.
func (u Users) RemoveKey(ctx context.Context, owner, name string) error {
	return u.changeKeys(ctx, owner, func(ring *keyring, _ *User) error {
		i := slices.IndexFunc(ring.Keys, func(k storedKey) bool { return k.Name == name })
		if i < 0 {
			return errNoKey(owner, name)
		}
		ring.Keys = slices.Delete(ring.Keys, i, i+1)
		return nil
	})
}

// SetKeyDisabled suspends a named key and its sessions, or ends that suspension. It fails with NotFound if there is no such key.
func (u Users) SetKeyDisabled(ctx context.Context, owner, name string, isDisabled bool) error {
	if !isDisabled {
		u.Session = peer.With(u.Session, peer.Options{Ordinary: true})
	}
	return u.editKey(ctx, owner, name, func(k *storedKey) error {
		limit, policies, err := k.scope()
		k.Rights = encodeKeyRights(limit, policies, isDisabled)
		k.Import.noteChange()
		return err
	})
}

// SetKey changes the user's key with the name spec.Name. It copies the limit, the policies, the expiry and the disabled
// state from spec. The key keeps its access key and its secret. SetKey fails with NotFound if there is no such key.
func (u Users) SetKey(ctx context.Context, user string, spec KeySpec) error {
	if err := CheckName(user); err != nil {
		return err
	}
	return u.editKey(ctx, user, spec.Name, func(k *storedKey) error {
		k.Import.noteChange()
		return u.applySpec(ctx, k, spec)
	})
}

// applySpec validates the settings of an existing key, and copies them to the key.
func (u Users) applySpec(ctx context.Context, k *storedKey, spec KeySpec) error {
	if err := spec.Check(time.Time{}); err != nil { // An existing key may have expired.
		return err
	}
	_, attached, _ := k.scope() // The new settings replace malformed ones.
	policies, err := Policies{u.Session}.checkAttached(ctx, spec.Policies, attached)
	k.Rights, k.Expires = encodeKeyRights(spec.Limit, policies, spec.Disabled), spec.Expires.UTC()
	return err
}

// editKey atomically changes one key. It may call the change function several times.
func (u Users) editKey(ctx context.Context, owner, name string, change func(*storedKey) error) error {
	return u.changeKeys(ctx, owner, func(ring *keyring, _ *User) error {
		i := slices.IndexFunc(ring.Keys, func(k storedKey) bool { return k.Name == name })
		if i < 0 {
			return errNoKey(owner, name)
		}
		return change(&ring.Keys[i])
	})
}

// RemoveKeysOfProvider deletes the keys and the histories of all people from a provider that was removed.
func (u Users) RemoveKeysOfProvider(ctx context.Context, provider string) error {
	for item, err := range u.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.AccessKeys + personPrefix + provider + "."}) {
		if owner := strings.TrimPrefix(item.Key, reserved.AccessKeys); err == nil && IsPerson(owner) {
			err = u.writeKeyring(ctx, owner, &keyring{version: item.Version})
		}
		if err != nil {
			return err
		}
	}
	return u.removeHistories(ctx, provider)
}

// changeKeys atomically changes an owner's keys. It may call the change function several times. The user is nil for a
// person.
func (u Users) changeKeys(ctx context.Context, owner string, change func(*keyring, *User) error) error {
	if err := auth.CheckClientName(owner); err != nil {
		return err
	}
	return u.updateKeyring(ctx, u.keyringTable(), owner, func(ring *keyring) (table.Action, error) {
		user, stale, err := u.findOwner(ctx, owner, ring)
		if err != nil || stale {
			return table.Retry, err
		}
		if err := change(ring, user); err != nil {
			return table.Keep, err
		}
		if user != nil {
			ring.anchor(user)
		}
		return table.Put, nil
	})
}

// ownedKeyring returns the keys of an owner, without the keys of a removed user of the same name.
func (u Users) ownedKeyring(ctx context.Context, owner string) (*keyring, error) {
	if err := auth.CheckClientName(owner); err != nil {
		return nil, err
	}
	for {
		ring, err := u.readKeyring(ctx, owner)
		if err != nil {
			return nil, err
		}
		if _, stale, err := u.findOwner(ctx, owner, ring); err != nil || !stale {
			return ring, err
		}
	}
}

// findOwner returns the user who owns a keyring, or nil for a person. It empties the keyring of a removed user of the
// same name. If the stale result is true, the caller must read the keyring again.
func (u Users) findOwner(ctx context.Context, owner string, ring *keyring) (user *User, stale bool, err error) {
	if IsPerson(owner) {
		return nil, false, nil
	}
	if user, _, err = u.existing(ctx, owner); err != nil {
		return nil, false, err
	}
	if ring.version.IsZero() || ring.belongsTo(user) {
		return user, false, nil
	}
	// If a secret was rotated between the two reads, the user looks like a new user of the same name. A rotation also
	// changes the keyring, so read the keyring again.
	switch again, err := u.readKeyring(ctx, owner); {
	case err != nil:
		return nil, false, err
	case again.version != ring.version:
		return nil, true, nil
	}
	*ring = keyring{version: ring.version}
	return user, false, nil
}

// Keys returns the named keys of a user or a person in the order of their names, including expired and
// revoked keys.
func (u Users) Keys(ctx context.Context, owner string) ([]Key, error) {
	return u.lister().listKeys(ctx, owner)
}

// Key returns one of the keys that [Users.Keys] returns. It fails with NotFound if there is no such key.
func (u Users) Key(ctx context.Context, owner, name string) (*Key, error) {
	keys, err := u.Keys(ctx, owner)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(keys, func(k Key) bool { return k.Name == name }); i >= 0 {
		return &keys[i], nil
	}
	return nil, errNoKey(owner, name)
}

// lister returns a resolver for one listing. The resolver's time is fixed, so it reads each role and provider only
// once.
func (u Users) lister() resolver {
	return resolver{Directory: &Directory{users: u, reader: u.withWitnesses(), records: newRecordCaches()}, now: time.Now()}
}

func (r resolver) listKeys(ctx context.Context, owner string) (keys []Key, err error) {
	ring, err := r.users.ownedKeyring(ctx, owner)
	if err != nil || len(ring.Keys) == 0 {
		return nil, err
	}
	used, _, err := r.users.useTable().Get(ctx, owner)
	if err != nil {
		return nil, err
	}
	r.ring = ring
	for _, k := range ring.Keys {
		key := Key{User: owner, Name: k.Name, AccessKey: k.accessKey(owner), Created: k.Created, Expires: k.Expires, LastUsed: used[k.ID], id: k.ID, secret: k.Secret}
		key.Disabled, key.Import = k.isDisabled(), k.Import
		if key.Revoked, err = r.users.lacksClaim(ctx, &k); err != nil {
			return nil, err
		}
		if key.Limit, key.Policies, err = k.scope(); err != nil {
			return nil, err
		}
		if k.Login != nil {
			if err := r.describeLogin(ctx, &key, &k); err != nil {
				return nil, err
			}
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// describeLogin adds the person, and the present state of the person's roles, to the description of a key.
func (r resolver) describeLogin(ctx context.Context, key *Key, stored *storedKey) error {
	key.Person, key.Subject = stored.Login.Person, stored.Login.Subject
	c := &Client{Identity: *stored.Login}
	c.Identity.KeyID = stored.ID
	switch err := r.resolvePerson(ctx, c); {
	case errors.Is(err, ErrRevoked):
		key.Revoked = true
	case err != nil && !errors.Is(err, ErrExpired):
		return err
	case c.Expires.Before(key.Expires):
		key.Expires = c.Expires
	}
	return nil
}

// AllKeys returns the named keys of all users and people.
func (u Users) AllKeys(ctx context.Context) ([]Key, error) {
	byOwner, err := table.Collect(ctx, u.keyringTable(), u.lister().listKeys)
	return slices.Concat(byOwner...), err
}

// LockedOutKeys is like [Users.LockedOut] for named keys that are neither expired nor revoked. It returns their access keys.
func (u Users) LockedOutKeys(ctx context.Context, nodes []peer.NodeStatus) (access []string, err error) {
	lost, err := sealing.LostKeys(ctx, u.Session, nodes)
	if err != nil || len(lost) == 0 {
		return nil, err
	}
	all, err := u.AllKeys(ctx)
	for _, k := range all {
		if lost.Seals(k.secret) && !k.Revoked && !k.IsExpired(time.Now()) {
			access = append(access, k.AccessKey)
		}
	}
	return access, err
}

// lookupKey returns the client of a named key, which may have expired. claimedID is the ID in the claim of a chosen
// access key, and is otherwise empty.
func (b *Directory) lookupKey(ctx context.Context, access, owner, claimedID string, now time.Time) (*Client, error) {
	ring, err := b.reader.readKeyring(ctx, owner)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(ring.Keys, func(k storedKey) bool { return k.accessKey(owner) == access })
	if i < 0 || ring.Keys[i].AccessKey != "" && ring.Keys[i].claimedID() != claimedID {
		return nil, noKey(access)
	}
	k := &ring.Keys[i]
	id := k.identity(owner)
	c, err := resolver{Directory: b, now: now, fresh: true, ring: ring}.resolve(ctx, id)
	if errors.Is(err, ErrRevoked) { // The user may have got a new secret after the keyring was read.
		c, err = resolver{Directory: b, now: now, fresh: true}.resolve(ctx, id)
	}
	if errors.Is(err, ErrRevoked) && !errors.Is(err, ErrHeld) {
		return nil, noKey(access)
	}
	if err != nil {
		return nil, err
	}
	secrets, err := b.decrypt(ctx, "the access key "+access, k.purpose(owner), []Secret{k.Secret}, now)
	if err != nil {
		return nil, err
	}
	c.setSecrets(secrets)
	return c, nil
}
