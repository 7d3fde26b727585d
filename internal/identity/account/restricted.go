package account

import (
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/protocol/rights"
)

// Restrictions are stored in two encodings that releases before 0.6.0 cannot parse, so those releases can neither use a
// restricted record nor drop its restrictions. Stored records depend on both encodings, and a reader that ignored them
// would widen access:
//
//   - In the record of a disabled user, or of a user or role with a policy, the field "name" holds an object instead of a string.
//   - A key's policies are a part of the text of its rights.

// storedName returns the value of the field "name" in the record of a user or a role.
func storedName(name string, restricted bool) any {
	if restricted {
		return map[string]string{"restricted": name}
	}
	return name
}

// userRecord is the stored form of a user.
type userRecord struct {
	StoredName any `json:"name"` // StoredName hides User.Name.
	User
}

func recordOf(user *User) userRecord {
	return userRecord{storedName(user.Name, user.HasRestrictions()), *user}
}

// HasRestrictions reports whether the user is disabled, has a policy or is in a user group.
func (u *User) HasRestrictions() bool { return u.Disabled || len(u.Policies)+len(u.Groups) > 0 }

// keyPolicies starts the rights of a key with policies, as in "policy:a+b" or "policy:a,photos=r".
const keyPolicies = "policy:"

// disabledKey is the first of the policies of a disabled key. No policy can have this name.
const disabledKey = "(disabled)"

// encodeKeyRights returns the value of [storedKey.Rights].
func encodeKeyRights(limit *rights.Rights, policies []string, isDisabled bool) *string {
	var parts []string
	if isDisabled {
		policies = slices.Concat([]string{disabledKey}, policies)
	}
	if len(policies) > 0 {
		parts = append(parts, keyPolicies+strings.Join(policies, "+"))
	}
	if limit != nil {
		parts = append(parts, limit.String())
	}
	if parts == nil {
		return nil
	}
	return new(strings.Join(parts, ","))
}

func (k *storedKey) isDisabled() bool {
	return k.Rights != nil && strings.HasPrefix(*k.Rights, keyPolicies+disabledKey)
}

// scope returns the limit and the policies that were passed to encodeKeyRights.
func (k *storedKey) scope() (limit *rights.Rights, policies []string, err error) {
	if k.Rights == nil {
		return nil, nil, nil
	}
	text, limited := *k.Rights, true
	if rest, ok := strings.CutPrefix(text, keyPolicies); ok {
		var names string
		names, text, limited = strings.Cut(rest, ",")
		policies = slices.DeleteFunc(strings.Split(names, "+"), func(name string) bool { return name == disabledKey })
	}
	if !limited {
		return nil, policies, nil
	}
	r, err := rights.Parse(text)
	return &r, policies, err
}
