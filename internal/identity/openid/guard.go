package openid

import "slices"

// guard is a condition that releases 0.6.0 to 0.8.0 stored to keep 0.5.0 from using a provider. No token meets the guard.
// Those releases added the guard to each rule for an email domain, and stored one further rule with only the guard.
var guard = Match{Claim: "iss", Value: "* (this provider needs Foci 0.6.0)"}

// withoutGuards removes the guard from the stored rules, and omits the rules that have no other condition.
func withoutGuards(stored []Rule) (rules []Rule) {
	for _, r := range stored {
		r.Claims = slices.DeleteFunc(slices.Clone(r.Claims), func(m Match) bool { return m == guard })
		if len(r.Claims) > 0 {
			rules = append(rules, r)
		}
	}
	return rules
}
