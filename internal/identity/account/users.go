package account

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"iter"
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

// Users gives access to the user records. Only administrators may read and write them.
type Users struct {
	*client.Session
	// IfVersion, if not zero, makes a request for an existing user fail with PreconditionFailed unless
	// the user's record has this version.
	IfVersion foci.Version
}

// User is the record of one user.
type User struct {
	Name    string   `json:"name"`
	Rights  string   `json:"rights"`
	Secrets []Secret `json:"secrets"` // Secrets holds the current secret, and then any previous secrets. It is empty if the user was removed.
	// PreviousEnd is when all previous secrets expire. Use [User.ValidSecrets] to authenticate.
	PreviousEnd time.Time `json:"previous_end,omitzero"`
	// Origin preserves the result of [Users.Origin] when a secret is replaced.
	Origin string `json:"origin,omitempty"`
	// TakenOver reports that the name belonged to a removed user before; see [Users.TakeOver].
	TakenOver bool `json:"taken_over,omitempty"`

	Policies []string `json:"policies,omitempty"` // Policies names the user's identity policies.
	Groups   []string `json:"groups,omitempty"`   // Groups names the user's user groups.
	// Disabled suspends the user's secrets, named keys, sessions, logins and links.
	Disabled bool `json:"disabled,omitempty"`
	// Held has the effect of Disabled until an administrator confirms a restore. It is a separate flag, so that the
	// confirmation does not enable a user whom somebody has disabled.
	Held bool `json:"held,omitempty"`

	Import Import `json:"import,omitzero"`
	// Claim is set if the record's name is the chosen access key of a named key. Such a record has no secrets.
	Claim *claim `json:"claim,omitempty"`

	Version foci.Version `json:"-"` // Version is the version of the record that was read.
}

// Secret is the encrypted secret of a key pair. Only servers can decrypt it.
type Secret = sealing.Secret

const (
	minSecret = 8 // minimum length of a secret that the caller supplies
	maxSecret = 128

	userPrefix = reserved.Users
)

func (u Users) userTable() table.Table[userRecord] {
	return table.New[userRecord](u.Session, reserved.Bucket, userPrefix)
}

// NewSecret returns a random secret.
func NewSecret() string {
	var b [secretLen]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// CheckSecret fails with Invalid for a secret that S3 clients or servers could not use.
func CheckSecret(text string) error {
	if len(text) < minSecret || len(text) > maxSecret {
		return foci.Errorf(foci.Invalid, "the secret has %d characters: want %d to %d", len(text), minSecret, maxSecret)
	}
	if strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return foci.Errorf(foci.Invalid, "a secret must contain only printable ASCII characters and no spaces")
	}
	return nil
}

// Add creates a user without any role. It fails with PreconditionFailed if the user exists, or if the name
// belonged to a removed user; see [ErrRemovedName].
func (u Users) Add(ctx context.Context, name string, r rights.Rights, secret string) error {
	return u.Create(ctx, name, Access{Rights: r}, secret)
}

// Create is like [Users.Add], but can also give the user policies and user groups. It fails with NotFound if one of them
// does not exist.
func (u Users) Create(ctx context.Context, name string, a Access, secret string) error {
	return u.create(ctx, name, a, secret, false, Import{})
}

// TakeOver is like [Users.Create], but also accepts the name of a removed user. The new user gets all access that
// policies, ACLs and destinations still grant to the name. The new user does not get the removed user's keys, roles or
// notification rules.
func (u Users) TakeOver(ctx context.Context, name string, a Access, secret string) error {
	return u.create(ctx, name, a, secret, true, Import{})
}

func (u Users) create(ctx context.Context, name string, a Access, secret string, takeOver bool, m Import) error {
	u.Session = peer.With(u.Session, peer.Options{Ordinary: true})
	if err := CheckNewName(name); err != nil {
		return err
	}
	user := &User{Name: name}
	if err := u.setAccess(ctx, user, a); err != nil {
		return err
	}
	user.Import = m
	old, version, err := u.read(ctx, name)
	if err != nil {
		return err
	}
	if old != nil && len(old.Secrets) > 0 {
		return &foci.Error{Kind: foci.PreconditionFailed, Where: "user " + name, Msg: "the user already exists", Fix: "run foci user rotate-secret " + name + " to give the user a new secret key"}
	}
	if err := u.checkUnclaimed(ctx, old); err != nil {
		return err
	}
	if old != nil && !takeOver {
		return errRemovedName("user", name)
	}
	sealed, err := u.seal(ctx, purpose(name), secret, m)
	if err != nil {
		return err
	}
	if old != nil { // Earlier releases and an interrupted removal leave roles, a limit and rules bound to the name.
		if err := (Roles{u.Session}).DropUser(ctx, name); err != nil {
			return err
		}
		if err := dropLimit(ctx, u.Session, reserved.UserLimits, name); err != nil {
			return err
		}
		if err := (job.Store{Session: u.Session}).EndOwner(ctx, name); err != nil {
			return err
		}
	}
	user.Secrets, user.TakenOver = []Secret{sealed}, old != nil
	return u.write(ctx, user, version)
}

// seal validates and encrypts a secret. m is zero unless the secret comes from another store.
func (u Users) seal(ctx context.Context, purpose, secret string, m Import) (Secret, error) {
	check := CheckSecret
	if m.Source != "" {
		check = CheckImportedSecret
	}
	if err := check(secret); err != nil {
		return Secret{}, err
	}
	return sealing.Seal(ctx, u.Session, purpose, []byte(secret))
}

// Find returns a user's record. It fails with NotFound if the user does not exist.
func (u Users) Find(ctx context.Context, name string) (*User, error) {
	user, _, err := u.existing(ctx, name)
	return user, err
}

// Present looks up the client of an earlier request again, and returns it with its current rights and without secrets.
// A derived pair has no record, so it keeps the earlier rights. keyID is the ID of the request's named key, or "".
// Present fails with Denied if the user or the key was removed, if the user is disabled, or if the key has expired.
func (u Users) Present(ctx context.Context, name, earlier, keyID string, now time.Time) (*Client, error) {
	user, _, err := u.read(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case user != nil && len(user.Secrets) == 0, user == nil && keyID != "":
		return nil, refuse(ErrRevoked, "the user was removed")
	case user != nil && user.Disabled:
		return nil, errDisabled
	case user != nil && user.Held:
		return nil, ErrHeld
	case user != nil:
		earlier = user.Rights
	}
	c := &Client{Name: name, Identity: Identity{User: name, KeyID: keyID}}
	c.Rights, err = rights.Parse(earlier)
	c.named = c.Rights.Named()
	if err != nil || user == nil {
		return c, err
	}
	if err := u.lister().restrict(ctx, c, user); err != nil {
		return nil, err
	}
	return c, c.checkExpiry(now)
}

// Remove removes a user, and thereby ends its named keys, sessions and notification rules. It also takes the user off all roles.
// The record stays, so that neither a derived pair nor a new user gets the name.
func (u Users) Remove(ctx context.Context, name string) error {
	user, version, err := u.existing(ctx, name)
	if err != nil {
		return err
	}
	ring, unreadable := u.readKeyring(ctx, name)
	if err := u.write(ctx, &User{Name: user.Name}, version); err != nil {
		return err
	}
	_ = dropLimit(ctx, u.Session, reserved.UserLimits, name) // If this fails, adding the user again removes the leftover limit.
	_ = job.Store{Session: u.Session}.EndOwner(ctx, name)    // Adding the user again repeats this step.
	if unreadable == nil && !ring.version.IsZero() {
		ring.Keys = nil
		_ = u.writeKeyring(ctx, name, ring) // The keys are invalid without the user's secrets, so this only frees space.
	}
	if err := (Roles{u.Session}).DropUser(ctx, name); err != nil {
		return &foci.Error{
			Kind: foci.KindOf(err), Where: "user " + name, Msg: "the user was removed, but a role may still list the user", Err: err,
			Fix: "check the roles, and take the user off each role", Command: "foci role set --allow-user",
		}
	}
	return nil
}

// All yields the users in the order of their names.
func (u Users) All(ctx context.Context) iter.Seq2[*User, error] { return u.After(ctx, "") }

// After yields the users whose names sort after the given name, in order.
func (u Users) After(ctx context.Context, name string) iter.Seq2[*User, error] {
	return u.after(ctx, name, nil)
}

// UserCache lets a repeated listing skip the reads of unchanged users. It never gives an outdated result; see
// [table.Cache].
type UserCache = table.Cache[userRecord]

func (u Users) after(ctx context.Context, name string, cache *UserCache) iter.Seq2[*User, error] {
	return func(yield func(*User, error) bool) {
		for row, err := range u.userTable().Rows(ctx, name, cache) {
			if err != nil {
				yield(nil, err)
				return
			}
			if user := userOf(row); len(user.Secrets) > 0 && !yield(user, nil) {
				return
			}
		}
	}
}

// existing reads a user's record. It fails with NotFound if the user does not exist.
func (u Users) existing(ctx context.Context, name string) (*User, foci.Version, error) {
	if err := auth.CheckClientName(name); err != nil {
		return nil, foci.Version{}, err
	}
	user, version, err := u.read(ctx, name)
	if err == nil && (user == nil || len(user.Secrets) == 0) {
		err = &foci.Error{Kind: foci.NotFound, Where: "user " + name, Msg: "there is no such user", Fix: "list the users", Command: "foci user ls"}
	}
	if err == nil && !u.IfVersion.IsZero() && u.IfVersion != version {
		err = &foci.Error{Kind: foci.PreconditionFailed, Where: "user " + name, Msg: "the user was changed by another request, so this request changed nothing", Fix: "reload the user, and try again"}
	}
	return user, version, err
}

// read returns the record of the named user, or nil if there is no such record, or only an unused claim.
func (u Users) read(ctx context.Context, name string) (*User, foci.Version, error) {
	record, version, err := u.userTable().Get(ctx, name)
	if err != nil || version.IsZero() || record.Claim != nil && record.Claim.Owner == "" {
		return nil, version, err
	}
	return userOf(table.Row[userRecord]{Key: name, Value: record, Version: version}), version, nil
}

func userOf(row table.Row[userRecord]) *User {
	// The record's key decides the name, so a record that is copied to another key does not act as the original user.
	row.Value.Name, row.Value.Version = row.Key, row.Version
	return &row.Value.User
}

func (u Users) write(ctx context.Context, user *User, version foci.Version) error {
	_, err := u.userTable().Put(ctx, user.Name, recordOf(user), version)
	return err
}

// LockedOut returns the users whose newest secret may be impossible to decrypt, because no responding node is known to
// have the required cluster key.
func (u Users) LockedOut(ctx context.Context, nodes []peer.NodeStatus) (names []string, err error) {
	lost, err := sealing.LostKeys(ctx, u.Session, nodes)
	if err != nil || len(lost) == 0 {
		return nil, err
	}
	for user, err := range u.All(ctx) {
		if err != nil {
			return nil, err
		}
		if lost.Seals(user.Secrets[0]) {
			names = append(names, user.Name)
		}
	}
	return names, nil
}
