package account

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/table"
)

// ErrHeld is the denial for a user with [User.Held]. It matches [ErrRevoked].
var ErrHeld error = &foci.Error{Kind: foci.Denied, Err: foci.Cause(ErrRevoked), Msg: heldReason}

const heldReason = "this access was restored from a backup, and stays off until an administrator runs foci confirm-restore"

// HeldRecord returns the content of a user's record with [User.Held] set. It returns nil if the record gives no access.
func HeldRecord(name string, content []byte) ([]byte, error) {
	user := decodeUser(content)
	if user == nil || user.Disabled {
		return nil, nil
	}
	user.Name, user.Held = name, true
	return json.Marshal(recordOf(user))
}

// Hold sets [User.Held].
func (u Users) Hold(ctx context.Context, name string) error {
	return u.edit(ctx, name, func(user *User) { user.Held = true })
}

// Release clears [User.Held]. If the disable argument is set, the user stays without access.
func (u Users) Release(ctx context.Context, name string, disable bool) error {
	return u.edit(ctx, name, func(user *User) {
		user.Held, user.Disabled = false, user.Disabled || disable
		if disable {
			user.Import.noteChange()
		}
	})
}

// HasSecretOf decodes content as a user's record, and reports whether this user has that record's current secret.
func (user *User) HasSecretOf(content []byte) bool {
	former := decodeUser(content)
	return former != nil && slices.Contains(user.fingerprints(), former.fingerprints()[0])
}

// IsRestricted reports whether the content of a user's record describes a disabled user, or a user with a policy or a user group.
func IsRestricted(content []byte) bool {
	user := decodeUser(content)
	return user != nil && user.HasRestrictions()
}

// adoptedYears is how long an adopted secret stays valid. The period is effectively unlimited, because clients that use
// the secret would otherwise fail long after the restore.
const adoptedYears = 100

// lastingSecrets returns the current secret, and the secrets that earlier restores have adopted. It leaves out a secret
// that is in the grace period of a rotation. All previous secrets share one expiry time, so adopting that secret would
// extend its grace period.
func (user *User) lastingSecrets(now time.Time) []Secret {
	return user.ValidSecrets(now.AddDate(adoptedYears/2, 0, 0))
}

// CountSecrets decodes content as a user's record. It returns how many of the record's valid secrets
// [Users.AdoptSecret] adopts, and how many it leaves out.
func CountSecrets(content []byte, now time.Time) (adopted, leftOut int) {
	former := decodeUser(content)
	if former == nil {
		return 0, 0
	}
	adopted = len(former.lastingSecrets(now))
	return adopted, len(former.ValidSecrets(now)) - adopted
}

// AdoptSecret gives a user the restrictions and named keys of a backup's user. The lasting secrets of the backup's user
// become the previous secrets.
func (u Users) AdoptSecret(ctx context.Context, name string, content []byte) error {
	former := decodeUser(content)
	if former == nil {
		return fmt.Errorf("the backup's record of user %s has no secret", name)
	}
	if err := u.AdoptRecord(ctx, name, content); err != nil {
		return err
	}
	if err := u.AdoptKeys(ctx, name, former.fingerprints()); err != nil {
		return err
	}
	return u.edit(ctx, name, func(user *User) {
		user.Origin = user.origin()
		now := time.Now().UTC()
		user.Secrets = slices.Concat(user.Secrets[:1], former.lastingSecrets(now))
		user.PreviousEnd = now.AddDate(adoptedYears, 0, 0)
	})
}

// MarkRemoved reserves a name as that of a removed user, unless the name has a record.
func (u Users) MarkRemoved(ctx context.Context, name string) error {
	err := u.write(ctx, &User{Name: name}, foci.Version{})
	return foci.Except(err, foci.PreconditionFailed)
}

// edit applies an idempotent change to a user. It does nothing if the user does not exist.
func (u Users) edit(ctx context.Context, name string, change func(*User)) error {
	users := u.userTable()
	users.RetryUnknown = true
	return users.Update(ctx, name, func(record *userRecord, _ foci.Version) (table.Action, error) {
		user := record.User
		if len(user.Secrets) == 0 {
			return table.Keep, nil
		}
		user.Name = name
		change(&user)
		*record = recordOf(&user)
		return table.Put, nil
	})
}
