package openid

import "slices"

// Release 0.5.0 knows neither email domains nor internal addresses, and its gateways and commands can still connect
// to a cluster with feature level 4. The stored form of a provider with such a setting therefore has a guard:
//
//  1. No token meets the guard, because the claim iss of a verified token is a URL. A rule for an email domain includes
//     the guard, so 0.5.0 never grants the role. The rule keeps its ID, so 0.5.0 accepts the sessions that it has granted.
//  2. Release 0.5.0 validates a provider before each write, and refuses a * at the start of a value. Its commands
//     therefore cannot rewrite the record, which would drop the fields that they do not know.
var guard = Match{Claim: "iss", Value: "* (this provider needs Foci 0.6.0)"}

// guardRole is the role of a rule that only carries the guard. No role can have this name, and foci provider unmap
// refuses the name.
const guardRole = "self"

// level4Setting names a setting of the provider that needs feature level 4, or returns "".
func (p *Provider) level4Setting() string {
	switch {
	case p.InternalURL != "":
		return "an internal address of a provider"
	case len(p.PolicyClaims) > 0:
		return "a claim for identity policies"
	case slices.ContainsFunc(p.Rules, Rule.hasEmailDomain):
		return "a rule for an email domain"
	}
	return ""
}

func (r Rule) hasEmailDomain() bool { return slices.ContainsFunc(r.Claims, Match.isEmailDomain) }

// guardedRules returns the stored form of the provider's rules.
func (p *Provider) guardedRules() []Rule {
	if p.level4Setting() == "" {
		return p.Rules
	}
	rules := slices.Clone(p.Rules)
	for i, r := range rules {
		if r.hasEmailDomain() {
			rules[i].Claims = append(slices.Clone(r.Claims), guard)
		}
	}
	return append(rules, Rule{Role: guardRole, Claims: []Match{guard}})
}

// withoutGuards is the inverse of [Provider.guardedRules].
func withoutGuards(stored []Rule) (rules []Rule) {
	for _, r := range stored {
		r.Claims = slices.DeleteFunc(slices.Clone(r.Claims), func(m Match) bool { return m == guard })
		if len(r.Claims) > 0 {
			rules = append(rules, r)
		}
	}
	return rules
}
