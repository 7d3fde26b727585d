package openid

import (
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
)

// maxPolicyClaims limits [Provider.PolicyClaims], whose values are a part of every session token and login cookie.
const maxPolicyClaims = 8

func (p *Provider) checkPolicyClaims() error {
	if len(p.PolicyClaims) > maxPolicyClaims {
		return p.fail(foci.Invalid, fmt.Sprintf("more than %d claims are named for policies", maxPolicyClaims), "name only the claims that policies use")
	}
	for i, name := range p.PolicyClaims {
		// Policies ignore the letter case of a variable.
		repeated := slices.ContainsFunc(p.PolicyClaims[:i], func(other string) bool { return strings.EqualFold(other, name) })
		if repeated || !isText(name) || !isWord(name) || strings.ContainsAny(name, ",'{}*") {
			return p.refuseField("policy_claims", fmt.Sprintf("the policy claim %q is malformed or repeated", foci.Clip(name)), "name each claim separately", "--policy-claim CLAIM")
		}
	}
	return nil
}

// policyClaims returns the value of [Person.Variables].
func (p *Provider) policyClaims(c claims) map[string]string {
	if len(p.PolicyClaims) == 0 {
		return nil
	}
	all := map[string]string{}
	for _, name := range p.PolicyClaims {
		switch values := c.values(name); {
		case len(values) == 1 && isText(values[0]):
			all[strings.ToLower(name)] = values[0]
		case len(values) > 0:
			all[strings.ToLower(name)] = ""
		}
	}
	return all
}
