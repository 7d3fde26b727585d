package openid

import (
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
)

// sharedAudiences lists the built-in audiences that providers put into the access tokens of all their clients. The last
// one is Okta's, and the others are Keycloak's.
var sharedAudiences = []string{"account", "account-console", "admin-cli", "broker", "master-realm", "realm-management", "security-admin-console", "api://default"}

// IsSharedAudience reports whether an audience is known to appear in other applications' tokens too. For example, Auth0
// adds its UserInfo address to the audiences of all access tokens.
func (p *Provider) IsSharedAudience(audience string) bool {
	return audience != p.ClientID && (slices.Contains(sharedAudiences, audience) || audience == strings.TrimSuffix(p.Issuer, "/")+"/userinfo")
}

// audienceIn returns an accepted audience that is in the list, or "". It prefers an audience that is not shared.
func (p *Provider) audienceIn(list []string) (found string) {
	for _, audience := range p.audiences() {
		switch {
		case !slices.Contains(list, audience):
		case !p.IsSharedAudience(audience):
			return audience
		case found == "":
			found = audience
		}
	}
	return found
}

const audienceAdvice = "request a token whose audience is Foci's client ID or another value that only Foci uses; in Keycloak, add an audience mapper to the requesting client"

// checkParty fails if a token with a shared audience was issued to another application. Such an application could
// otherwise use its users' tokens to obtain their rights in Foci.
func (p *Provider) checkParty(t *unverified, audience string) error {
	if t.Party == nil || !p.IsSharedAudience(audience) {
		return nil
	}
	if party, _ := t.Party.(string); slices.Contains(p.audiences(), party) && !p.IsSharedAudience(party) {
		return nil
	}
	return invalid("it was issued to the other client %q, and all clients share its audience %q; %s", foci.Clip(fmt.Sprint(t.Party)), audience, audienceAdvice)
}
