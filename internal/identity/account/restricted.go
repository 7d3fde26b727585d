package account

import (
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/protocol/rights"
)

// userRecord is the stored form of a user.
type userRecord struct {
	// StoredName hides User.Name. Releases 0.6.0 to 0.9.0 stored an object here if the user had restrictions.
	StoredName any `json:"name"`
	User
}

func recordOf(user *User) userRecord {
	return userRecord{user.Name, *user}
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
