package account

import "strings"

// A grant lasts for the shortest maximum duration that its role has had since the grant. Otherwise raising the duration
// would revive sessions, logins and keys that have ended.
//
// A role therefore gets a new ID whenever a duration rises, and keeps the former ID with the former durations. This
// needs no clock. If a former ID is dropped, the grants that were made under it end.

// formerID is an ID that a role had before its maximum duration was raised.
type formerID struct {
	ID              string `json:"id"`
	storedDurations        // The durations limit the grants that were made under the ID.
}

// maxFormerIDs limits the former IDs of a role. The oldest ID is dropped first.
const maxFormerIDs = 32

// keepFormerIDs records in r the IDs of the role's previous state, which is the old argument. Grants made under those
// IDs then stay valid, with their original durations.
func (r *Role) keepFormerIDs(old *Role) {
	keep := func(id string, d durations) formerID { return formerID{id, d.stored(d.key != d.session)} }
	r.former = []formerID{keep(old.ID, old.durations())}
	for _, f := range old.former[:min(len(old.former), maxFormerIDs-1)] {
		r.former = append(r.former, keep(f.ID, f.durations().atMost(old.durations())))
	}
}

// grantOf returns the grant of a role. sourceID is the ID of a provider's rule, or of a user's membership.
func grantOf(role *Role, sourceID string) RoleGrant {
	return RoleGrant{role.Name, proofOf(role.ID, sourceID), strings.Join(role.Policies, " ")}
}

func proofOf(roleID, sourceID string) string { return fingerprint(roleID + " " + sourceID) }

// lifetime returns how long a grant of the role lasts, or zero if the grant does not come from the given source.
func (r *Role) lifetime(g RoleGrant, sourceID string) durations {
	if g.Proof == proofOf(r.ID, sourceID) {
		return r.durations()
	}
	for _, f := range r.former {
		if g.Proof == proofOf(f.ID, sourceID) {
			return f.durations().atMost(r.durations())
		}
	}
	return durations{}
}
