package account

import (
	"context"
	"encoding/json"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/table"
)

// decodeUser returns the user in the content of a record, or nil if the record is malformed or the user was removed.
func decodeUser(content []byte) *User {
	var record userRecord
	if json.Unmarshal(content, &record) != nil || len(record.Secrets) == 0 {
		return nil
	}
	return &record.User
}

// Fingerprints identifies the secrets in the content of a user's record. It returns nil if the record is malformed.
func Fingerprints(record []byte) []string {
	if user := decodeUser(record); user != nil {
		return user.fingerprints()
	}
	return nil
}

// AdoptRecord makes an existing user (the present user) take over the identity of a backup's user of the same name. The
// content argument is that user's record in the backup. The present user keeps its secrets, and gets the origin, the
// policies, the user groups and the disabled state of the backup's user. If the backup's user has policies or user
// groups, the present user also loses the rights that the backup's user lacks, because those rights would bypass the
// policies.
//
// If the backup's user was removed, the present user is disabled, because the backup may contain policies that still
// grant access to that name. An administrator is exempt, because it can grant itself any access, and may be the only
// user who can log in.
//
// Call AdoptRecord before [Users.AdoptKeys]. The call can be repeated, and does nothing if the present user does not exist.
func (u Users) AdoptRecord(ctx context.Context, name string, content []byte) error {
	var backup userRecord
	if json.Unmarshal(content, &backup) != nil {
		return nil
	}
	former := &backup.User
	users := u.userTable()
	users.RetryUnknown = true
	return users.Update(ctx, name, func(record *userRecord, _ foci.Version) (table.Action, error) {
		user := record.User
		if len(user.Secrets) == 0 {
			return table.Keep, nil
		}
		has, err := rights.Parse(user.Rights)
		if err != nil {
			return table.Keep, err
		}
		user.Name = name
		if len(former.Secrets) == 0 {
			user.Disabled = user.Disabled || !has.Allows(rights.Admin, "")
		} else {
			user.Origin, user.Disabled = former.origin(), user.Disabled || former.Disabled
		}
		if len(former.Policies)+len(former.Groups) > 0 {
			had, err := rights.Parse(former.Rights)
			if err != nil {
				return table.Keep, err
			}
			user.Rights, user.Policies, user.Groups = has.Intersect(had).String(), former.Policies, former.Groups
		}
		*record = recordOf(&user)
		return table.Put, nil
	})
}
