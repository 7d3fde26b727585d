package account

import "time"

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
	return 0
}
