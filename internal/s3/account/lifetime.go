package account

import "time"

// A grant lasts for the shortest maximum duration that its role has had since the grant. Otherwise a longer duration
// would bring back sessions, logins and keys that have ended.
//
// A role therefore gets a new ID whenever its duration rises, and keeps the former ID with the former duration. This
// needs no clock. If a former ID is lost, for example because release 0.5.0 rewrites the record, its grants end. Below
// feature level 4, no former ID is stored; see renewal.go.

// formerID is an ID that a role had before its maximum duration was raised.
type formerID struct {
	ID         string `json:"id"`
	MaxSeconds int64  `json:"max_seconds"` // MaxSeconds limits the grants that were made under the ID.
}

// maxFormerIDs limits the former IDs of a role. The oldest ID is dropped first.
const maxFormerIDs = 32

// keepFormerIDs lets the grants of old last for the duration of old, although the role has a new ID.
func (r *Role) keepFormerIDs(old *Role) {
	seconds := int64(old.MaxDuration / time.Second)
	r.former = []formerID{{old.ID, seconds}}
	for _, f := range old.former[:min(len(old.former), maxFormerIDs-1)] {
		r.former = append(r.former, formerID{f.ID, min(f.MaxSeconds, seconds)})
	}
}

// grantOf returns the grant of a role. sourceID is the ID of a provider's rule, or of a user's membership.
func grantOf(role *Role, sourceID string) RoleGrant {
	return RoleGrant{role.Name, proofOf(role.ID, sourceID)}
}

func proofOf(roleID, sourceID string) string { return fingerprint(roleID + " " + sourceID) }

// lifetime returns how long a grant of the role lasts, or zero if the grant does not come from the given source.
func (r *Role) lifetime(g RoleGrant, sourceID string) time.Duration {
	if g.Proof == proofOf(r.ID, sourceID) {
		return r.MaxDuration
	}
	for _, f := range r.former {
		if g.Proof == proofOf(f.ID, sourceID) {
			return min(r.MaxDuration, time.Duration(f.MaxSeconds)*time.Second)
		}
	}
	return 0
}
