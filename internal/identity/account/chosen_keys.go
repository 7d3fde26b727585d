package account

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/auth"
)

// A user's access key is the user's name, so chosen access keys and the names of users share one name space. A chosen
// access key has a *claim*. The claim is stored where the record of a user of that name would be, has no secrets, and
// points to the named key. A compare-and-set of that one record therefore decides which user or key gets the name. Like
// the record of a removed user, a claim overrides the derived pairs of its name, and outlives its key.
//
// A key is created in three steps:
//
//  1. The creator checks that the claim's record belongs to neither a user nor an existing key, and rewrites the
//     record. Every creation that has begun earlier then fails in step 2 or 3.
//  2. The creator adds the key to the keyring, unless the record has changed. The key does not work yet.
//  3. The creator points the claim to the key, unless the record has changed.
//
// A key is in its keyring before a claim points to it, and no ID is used twice. If a claim's key is missing, that key
// must therefore have been removed and can never return, so another key may take the access key. A creation that is
// interrupted after step 2 leaves a key that the next creation replaces.

// claim points to the named key that has a chosen access key. It is empty if no creation has reached step 3.
type claim struct {
	Owner string `json:"owner,omitempty"`
	KeyID string `json:"key_id,omitempty"`
}

// ErrAccessKeyInUse is the cause of a refusal to give an access key to a second user or named key.
var ErrAccessKeyInUse = errors.New("the access key is in use")

func errInUse(access, by string) error {
	return &foci.Error{
		Kind: foci.PreconditionFailed, Where: "access key " + access, Err: foci.Cause(ErrAccessKeyInUse),
		Msg: "the access key is in use by " + by, Fix: "choose another access key",
	}
}

// CheckAccessKey fails with Invalid unless an administrator can choose access as the access key of a named key.
func CheckAccessKey(access string) error {
	if auth.CheckClientName(access) != nil { // The error omits the value, because the caller may have passed the secret by mistake.
		return foci.Errorf(foci.Invalid, "an access key must have 1 to %d letters, digits, '-', '.', '_', '@' or '+'", auth.MaxName)
	}
	return CheckNewName(access)
}

// CheckUnused fails with [ErrAccessKeyInUse] if a user or a named key has the access key.
func (u Users) CheckUnused(ctx context.Context, access string) error {
	record, _, err := u.read(ctx, access)
	if err != nil {
		return err
	}
	return u.checkUnclaimed(ctx, record)
}

// checkUnclaimed is like [Users.CheckUnused] for a result of [Users.read].
func (u Users) checkUnclaimed(ctx context.Context, record *User) error {
	if record != nil && len(record.Secrets) > 0 {
		return errInUse(record.Name, "the user of that name")
	}
	k, err := u.claimedKey(ctx, record)
	if err != nil || k == nil {
		return err
	}
	return errInUse(record.Name, "key "+k.Name+" of user "+record.Claim.Owner)
}

// claimedKey returns the key to which a record points. It returns nil if the record is nil or has no claim, or if the key was removed.
func (u Users) claimedKey(ctx context.Context, record *User) (*storedKey, error) {
	if record == nil || record.Claim == nil {
		return nil, nil
	}
	ring, err := u.ownedKeyring(ctx, record.Claim.Owner)
	if foci.KindOf(err) == foci.NotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for i, k := range ring.Keys {
		if k.claimedID() == record.Claim.KeyID {
			return &ring.Keys[i], nil
		}
	}
	return nil, nil
}

// lacksClaim reports whether a key does not work because it did not get its chosen access key.
func (u Users) lacksClaim(ctx context.Context, k *storedKey) (bool, error) {
	if k.AccessKey == "" {
		return false, nil
	}
	record, _, err := u.read(ctx, k.AccessKey)
	if err != nil && foci.KindOf(err) != foci.Corrupt { // A damaged claim must not hide the owner's other keys.
		return false, err
	}
	return record == nil || record.Claim == nil || record.Claim.KeyID != k.claimedID(), nil
}

// addChosenKey creates the key k. The insert function adds k to the keyring.
func (u Users) addChosenKey(ctx context.Context, owner string, k *storedKey, insert func(*keyring, *User) error) error {
	access := k.AccessKey
	errLost := errInUse(access, "another request, which is creating a user or a key at the same time")
	if _, _, err := u.existing(ctx, owner); err != nil {
		return err
	}
	record, version, err := u.read(ctx, access)
	if err != nil {
		return err
	}
	if err := u.checkUnclaimed(ctx, record); err != nil {
		return err
	}
	if record == nil {
		record = &User{Name: access, Claim: &claim{}}
	}
	fence, err := u.userTable().Put(ctx, access, recordOf(record), version)
	if foci.KindOf(err) == foci.PreconditionFailed {
		return errLost
	}
	if err != nil {
		return err
	}

	err = u.changeKeys(ctx, owner, func(ring *keyring, user *User) error {
		// The keyring was read before this check. If the record is unchanged, every key in the keyring with this access
		// key comes from an earlier creation, and step 1 has made that creation fail. Such a key can be deleted.
		switch _, present, err := u.read(ctx, access); {
		case err != nil:
			return err
		case present != fence:
			return errLost
		}
		ring.Keys = slices.DeleteFunc(ring.Keys, func(old storedKey) bool { return old.AccessKey == access })
		return insert(ring, user)
	})
	if err != nil {
		return err
	}

	err = u.write(ctx, &User{Name: access, Claim: &claim{owner, k.ID}}, fence)
	if foci.KindOf(err) != foci.PreconditionFailed {
		return err
	}
	_ = u.changeKeys(ctx, owner, func(ring *keyring, _ *User) error { // If this step fails, the key is listed as revoked.
		ring.remove(k.ID)
		return nil
	})
	return errLost
}

// RenewKey gives a user's named key a new secret, which immediately invalidates the former secret and the key's
// sessions. It fails with NotFound if there is no such key.
func (u Users) RenewKey(ctx context.Context, user, name, secret string) error {
	if err := CheckName(user); err != nil {
		return err
	}
	return u.editKey(ctx, user, name, func(k *storedKey) error {
		k.Import.noteRotation()
		return u.renewKey(ctx, user, k, secret, Import{})
	})
}

// renewKey changes the key's ID together with the secret, because sessions and logins depend on the ID.
func (u Users) renewKey(ctx context.Context, owner string, k *storedKey, secret string, m Import) (err error) {
	k.FirstID, k.ID, k.Created = k.claimedID(), rand.Text(), time.Now().UTC()
	k.Secret, err = u.seal(ctx, k.purpose(owner), secret, m)
	return err
}
