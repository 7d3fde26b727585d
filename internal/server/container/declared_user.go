package container

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/transport/auth"
)

// User declares an S3 user. The name is the user's access key.
type User struct {
	Name   string
	Rights string
	Secret string
}

// Check fails with Invalid if the name, the rights or the secret are invalid.
func (u *User) Check() error {
	if err := account.CheckName(u.Name); err != nil {
		return err
	}
	_, err := rights.Parse(u.Rights)
	return about("user", u.Name, cmp.Or(err, account.CheckSecret(u.Secret)))
}

// userRecord is the declaration that was last applied to a user.
type userRecord struct {
	Rights string         `json:"rights"`
	Secret sealing.Secret `json:"secret"`
	// Replaced holds the latest secrets that Secret has replaced, newest first. ReplacedBy names the node or the Helm
	// release that declared Secret.
	Replaced   []sealing.Secret `json:"replaced,omitempty"`
	ReplacedBy string           `json:"replaced_by,omitempty"`
	// Adopted reports that the user existed before the first declaration. Such a user is never removed.
	Adopted bool `json:"adopted,omitempty"`
	// Retired reports that the user was removed because another root user was declared. Such a user can become the root user again.
	Retired bool `json:"retired,omitempty"`
	// Revived reports that the deployment has created a retired user again.
	Revived bool `json:"revived,omitempty"`
	// Root reports that the user was last declared as the root user, whom no roster lists.
	Root bool `json:"root,omitempty"`
	// Release names the Helm release that has last declared the user. The releases of one cluster have different rosters.
	Release   string    `json:"release,omitempty"`
	Departure departure `json:"departure,omitempty"`
}

// maxReplaced limits the replaced secrets that a record remembers.
const maxReplaced = 8

// hasCreated reports whether the deployment, rather than an administrator, has created the present user of the name.
func (r *userRecord) hasCreated(user *account.User) bool {
	return !r.Adopted && (!user.TakenOver || r.Revived)
}

// rootRecord names the root user that was last applied.
type rootRecord struct {
	Name   string `json:"name"`
	Source string `json:"source,omitempty"` // Source is empty in the records of releases before 0.9.0.
}

const rootKey = "root"

func (a applier) roots() table.Table[rootRecord] { return declared[rootRecord](a.session, "") }

func (a applier) users() table.Table[userRecord] {
	return declared[userRecord](a.session, reserved.Users)
}

func secretPurpose(name string) string { return "foci provisioned secret " + name }

// user creates a declared user, or applies the changes to its declaration. The record is written before the
// user is created, so a user without a record was created by an administrator.
func (a applier) user(ctx context.Context, u User, isRoot bool) error {
	last, version, err := a.users().Get(ctx, u.Name)
	if err != nil {
		return err
	}
	user, err := a.findUser(ctx, u.Name)
	if err != nil {
		return err
	}
	sameSecret, isReplaced, err := a.compareSecret(ctx, &last, u)
	if err != nil {
		return err
	}
	if isReplaced && last.ReplacedBy != a.source {
		a.log.Warn("a declared user is skipped, because another node has replaced its secret; declare the present secret or a new one", "user", u.Name)
		return nil
	}
	next := userRecord{
		Adopted: last.Adopted, Revived: last.Revived, Root: isRoot, Release: a.release, Replaced: last.Replaced, ReplacedBy: last.ReplacedBy,
	}
	if !sameSecret && !version.IsZero() {
		next.Replaced = append([]sealing.Secret{last.Secret}, last.Replaced[:min(len(last.Replaced), maxReplaced-1)]...)
		next.ReplacedBy = a.source
	}
	if user == nil {
		return a.addUser(ctx, u, &last, next, version, sameSecret)
	}
	if version.IsZero() {
		a.log.Warn("a declared user already exists, and keeps its secret and rights until its declaration changes", "user", u.Name)
		next.Adopted = true
		return a.saveUser(ctx, u, next, version)
	}
	sameRights := last.Rights == u.Rights
	if sameSecret && sameRights && last.hasFlags(next) {
		return nil
	}
	changes := declare.Settings{}
	if !sameRights {
		changes["rights"] = u.Rights
	}
	if !sameSecret {
		changes["secret"] = u.Secret
	}
	if a.readmits(user, &last, sameSecret) {
		changes["disabled"] = false
	}
	if err := a.request(ctx, declare.Users, declare.Change, u.Name, changes, nil); err != nil {
		return err
	}
	a.log.Info("applied a changed declaration", "user", u.Name, "new_secret", !sameSecret, "new_rights", !sameRights)
	return a.saveUser(ctx, u, next, version)
}

// hasFlags reports whether a record is up to date apart from its rights and secret.
func (r *userRecord) hasFlags(next userRecord) bool {
	return !r.Retired && r.Departure == "" && r.Root == next.Root && r.Release == next.Release
}

// addUser creates a declared user that does not exist, unless its name was removed. The arguments named last and next
// are the user's record before and after the change.
func (a applier) addUser(ctx context.Context, u User, last *userRecord, next userRecord, version foci.Version, sameSecret bool) error {
	removed, err := account.Users{Session: a.session}.WasRemoved(ctx, u.Name)
	if err != nil {
		return err
	}
	// Reusing a removed name is safe for a root user, which has all rights and gains nothing from old grants to that
	// name.
	revives := removed && last.Retired && next.Root
	if removed && !revives {
		a.log.Warn("a declared user is not created, because its name belonged to a removed user; "+
			"choose another name, or run foci user add --take-over with the declared rights and secret", "user", u.Name)
		if !version.IsZero() {
			return nil
		}
		next.Adopted = true // The record is needed to detect a changed declaration after a takeover.
		return a.saveUser(ctx, u, next, version)
	}
	var takeover error = foci.Errorf(foci.PreconditionFailed, "the name has just been removed")
	if revives {
		takeover, next.Retired, next.Revived = nil, true, true
	}
	if !sameSecret || last.Rights != u.Rights || !last.hasFlags(next) {
		if err := a.saveUser(ctx, u, next, version); err != nil {
			return err
		}
	}
	if err := a.request(ctx, declare.Users, declare.Create, u.Name, declare.Settings{"rights": u.Rights, "secret": u.Secret}, takeover); err != nil {
		return err
	}
	a.log.Info("created a declared user", "user", u.Name, "rights", u.Rights)
	if revives {
		return a.user(ctx, u, true) // This call clears the flag Retired.
	}
	return nil
}

// findUser returns a user, or nil if the user does not exist.
func (a applier) findUser(ctx context.Context, name string) (*account.User, error) {
	user, err := account.Users{Session: a.session}.Find(ctx, name)
	if foci.KindOf(err) == foci.NotFound {
		return nil, nil
	}
	return user, err
}

// compareSecret reports whether the declared secret is the record's present secret, or else one of its replaced
// secrets. If the cluster key that decrypts the record is lost, the user's own secret is lost too, and both results are
// false.
func (a applier) compareSecret(ctx context.Context, r *userRecord, u User) (isSame, isReplaced bool, err error) {
	if len(r.Secret.Sealed) == 0 {
		return false, false, nil
	}
	pairs, _, err := sealing.PrivateKeys(ctx, a.session, a.keys, time.Now())
	isDeclared := func(s sealing.Secret) bool {
		secret, opened := auth.UnsealAny(pairs, secretPurpose(u.Name), s.Sealed)
		return opened && string(secret) == u.Secret
	}
	if isDeclared(r.Secret) {
		return true, false, err
	}
	return false, slices.ContainsFunc(r.Replaced, isDeclared), err
}

// saveUser records a declaration with the flags of r.
func (a applier) saveUser(ctx context.Context, u User, r userRecord, version foci.Version) (err error) {
	r.Rights = u.Rights
	if r.Secret, err = sealing.Seal(ctx, a.session, secretPurpose(u.Name), []byte(u.Secret)); err != nil {
		return err
	}
	_, err = a.users().Put(ctx, u.Name, r, version)
	return err
}

// root applies the root user, and then removes its predecessor.
func (a applier) root(ctx context.Context, d *Declaration) error {
	last, version, err := a.roots().Get(ctx, rootKey)
	if err != nil {
		return err
	}
	declared, _, err := a.users().Get(ctx, d.Root.Name)
	if err != nil {
		return err
	}
	if declared.Retired && last.Name != d.Root.Name && cmp.Or(last.Source, a.source) != a.source {
		a.log.Warn("the declared root user is skipped, because another node has replaced it; declare the present access key or a new one",
			"user", d.Root.Name, "present", last.Name)
		return nil
	}
	if err := a.user(ctx, *d.Root, true); err != nil || last.Name == d.Root.Name {
		return err
	}
	// Until the new root user works, the former root user may be the only way to reach the data.
	switch user, err := a.findUser(ctx, d.Root.Name); {
	case err != nil || user == nil:
		return err
	case user.Disabled && last.Name != "":
		return &foci.Error{Kind: foci.Denied, Msg: "the new root user is disabled, so the former root user stays", Fix: "run foci user enable " + user.Name}
	}
	if last.Name != "" && !slices.ContainsFunc(d.Users, func(u User) bool { return u.Name == last.Name }) {
		if err := a.retire(ctx, last.Name); err != nil {
			return err
		}
	}
	_, err = a.roots().Put(ctx, rootKey, rootRecord{d.Root.Name, a.source}, version)
	return err
}

// retire removes a former root user. It sends no request, because a request is refused while a role or a log needs the
// user, and a replaced key must stop working.
func (a applier) retire(ctx context.Context, name string) error {
	r, version, err := a.users().Get(ctx, name)
	if err != nil || r.Adopted {
		return err
	}
	switch user, err := a.findUser(ctx, name); {
	case err != nil:
		return err
	case user == nil: // An earlier attempt may have removed the user, but stopped before it updated the roles.
		return account.Roles{Session: a.session}.DropUser(ctx, name)
	}
	r.Retired = true
	if _, err := a.users().Put(ctx, name, r, version); err != nil {
		return err
	}
	if err := (account.Users{Session: a.session}).Remove(ctx, name); err != nil {
		return err
	}
	a.log.Info("removed the former root user, because another access key is declared", "user", name)
	return nil
}
