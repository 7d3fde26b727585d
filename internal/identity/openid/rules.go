package openid

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Rule gives a role to the tokens that meet all of its conditions.
type Rule struct {
	Role   string  `json:"role"`
	Claims []Match `json:"claims"`
	// ID is set by the store. A rule that is removed and added again gets another ID.
	ID string `json:"id,omitempty"`
}

// Equal reports whether two rules have the same role and the same conditions, in any order.
func (r Rule) Equal(o Rule) bool {
	lacks := func(a, b []Match) bool {
		return slices.ContainsFunc(b, func(m Match) bool { return !slices.Contains(a, m) })
	}
	return r.Role == o.Role && !lacks(r.Claims, o.Claims) && !lacks(o.Claims, r.Claims)
}

// Match is a condition on one claim.
type Match struct {
	// Claim is the name of a claim. Dots can select a nested claim, as in realm_access.roles.
	Claim string `json:"claim"`
	// Value must equal the claim, or an element of a list. A final * matches any suffix. For the claim email, the
	// value *@DOMAIN matches the verified addresses in exactly that domain.
	Value string `json:"value"`
}

// ParseMatch parses the form CLAIM=VALUE. It fails with Invalid.
func ParseMatch(text string) (Match, error) {
	var m Match
	m.Claim, m.Value, _ = strings.Cut(text, "=")
	return m, m.check()
}

// String returns the form CLAIM=VALUE.
func (m Match) String() string { return m.Claim + "=" + m.Value }

func (m Match) check() error {
	switch domain, isDomain := m.emailDomain(); {
	case !isText(m.Claim) || !isText(m.Value):
		return foci.Errorf(foci.Invalid, "the condition %q is malformed: want CLAIM=VALUE, each with 1 to %d bytes", foci.Clip(strings.TrimSuffix(m.String(), "=")), MaxText)
	case isDomain && !domainName.MatchString(domain):
		return foci.Errorf(foci.Invalid, "the condition %q is malformed: want one domain in ASCII, as in email=*@example.com", foci.Clip(m.String()))
	case !isDomain && strings.Contains(m.Claim+strings.TrimSuffix(m.Value, "*"), "*"):
		return foci.Errorf(foci.Invalid, "the condition %q is not supported: a * may stand only at the end of the value, or in email=*@DOMAIN", foci.Clip(m.String()))
	}
	return nil
}

func (p *Provider) checkRules() error {
	if len(p.Rules) > MaxRules {
		return p.fail(foci.Invalid, fmt.Sprintf("there are more than %d rules", MaxRules), "map groups instead of single people")
	}
	for _, r := range p.Rules {
		if err := auth.CheckName(r.Role); err != nil {
			return err
		}
		if len(r.Claims) == 0 || len(r.Claims) > MaxList {
			return p.fail(foci.Invalid, fmt.Sprintf("a rule needs 1 to %d conditions", MaxList), "use sub=* to match every token")
		}
		for _, m := range r.Claims {
			if err := m.check(); err != nil {
				return err
			}
		}
		if err := p.checkGitHubOwner(r); err != nil {
			return err
		}
	}
	return nil
}

// claims holds the claims of a verified token. Numbers have the type json.Number.
type claims map[string]any

// values returns the values of a claim as text. A dot either selects a nested claim or is part of a name, as in
// kubernetes.io. The result includes the values for both interpretations.
func (c claims) values(name string) (all []string) {
	if _, known := c["email_verified"]; name == "email" && known && !c.isEmailVerified() {
		return nil // Ignore an unverified address, because many providers let people enter any address.
	}
	all = scalars(c[name])
	for i := range len(name) {
		if name[i] != '.' {
			continue
		}
		if inner, ok := c[name[:i]].(map[string]any); ok {
			all = append(all, claims(inner).values(name[i+1:])...)
		}
	}
	return all
}

// scalars returns a string, a number or a Boolean as text, or all such elements of a list.
func scalars(value any) (all []string) {
	list, ok := value.([]any)
	if !ok {
		list = []any{value}
	}
	for _, element := range list {
		switch v := element.(type) {
		case string:
			all = append(all, v)
		case json.Number:
			all = append(all, v.String())
		case bool:
			all = append(all, strconv.FormatBool(v))
		}
	}
	return all
}

func (c claims) meet(m Match) bool {
	if domain, ok := m.emailDomain(); ok {
		return c.inDomain(domain)
	}
	prefix, wild := strings.CutSuffix(m.Value, "*")
	return slices.ContainsFunc(c.values(m.Claim), func(v string) bool { return v == m.Value || wild && strings.HasPrefix(v, prefix) })
}

// Person is the holder of a verified token. It can also be a program, such as a Kubernetes service account.
type Person struct {
	Provider string // Provider is the provider's name.
	Issuer   string
	Audience string
	Subject  string
	// Name is used for display and for blocks. It never grants a role, because it is neither unique nor stable.
	// It has only printable characters.
	Name string
	// Rules lists the rules that the token meets. It is empty if the person is blocked.
	Rules   []Rule
	Blocked bool // Blocked reports whether an administrator has blocked the person.
	// BlockStamp is the argument for later calls of [Provider.BlockedSince].
	BlockStamp int64
	// Claims lists the claims for an administrator, as a bounded number of printable lines of the form CLAIM=VALUE.
	// The list omits credentials. Never base a decision on it.
	Claims []string
	// GroupOverage reports whether Microsoft Entra has omitted the person's groups, because there are too many.
	GroupOverage bool
	// Variables maps the provider's PolicyClaims, in lower case, to their values. A claim that is not one short text has the value "".
	Variables map[string]string

	// Login reports whether the claims come from a login to the console, and not from a token that a program has sent.
	Login bool
	// Lacks lists the roles that, according to the claims, the person definitely did not have at the time AsOf.
	Lacks []string
	AsOf  time.Time
}

// person applies the provider's rules to the claims of a verified token.
func (p *Provider) person(subject, audience string, c claims) *Person {
	person := &Person{Provider: p.Name, Issuer: p.Issuer, Audience: audience, Subject: subject, Name: subject, BlockStamp: p.blockStamp()}
	person.Claims, person.GroupOverage = p.show(c), c.hasGroupOverage()
	person.Variables = p.policyClaims(c)
	candidates := []string{"email", "preferred_username"}
	if p.NameClaim != "" {
		candidates = []string{p.NameClaim}
	}
	for _, claim := range candidates {
		if names := c.values(claim); len(names) > 0 && isText(names[0]) {
			person.Name = names[0]
			break
		}
	}
	if person.Blocked = p.Blocks(subject, person.Name); person.Blocked {
		return person
	}
	for _, r := range p.Rules {
		if len(r.Claims) > 0 && !slices.ContainsFunc(r.Claims, func(m Match) bool { return !c.meet(m) }) {
			person.Rules = append(person.Rules, r)
		}
	}
	return person
}

// rolesRuledOut returns the roles for which every rule has a failing condition.
func (p *Provider) rolesRuledOut(fails func(Match) bool) (roles []string) {
	possible := map[string]bool{}
	for _, r := range p.Rules {
		possible[r.Role] = possible[r.Role] || !slices.ContainsFunc(r.Claims, fails)
	}
	for role, may := range possible {
		if !may {
			roles = append(roles, role)
		}
	}
	return roles
}

// loginPerson is like [Provider.person] for the claims of a login. Every login requests the same scopes, so a missing
// claim counts as a lost membership.
func (p *Provider) loginPerson(subject string, c claims, now time.Time) *Person {
	person := p.person(subject, p.ClientID, c)
	person.Login, person.AsOf = true, now
	person.Lacks = p.rolesRuledOut(func(m Match) bool { return !c.meet(m) })
	return person
}

// tokenPerson is like [Provider.person] for a token that a program has sent. A token for another client or another
// scope may have fewer claims than a login has. A token therefore proves the loss of a role only if the token belongs
// to Foci's client and has the claim that the rule tests.
func (p *Provider) tokenPerson(token *oidc.IDToken, audience string, c claims) *Person {
	person := p.person(token.Subject, audience, c)
	if audience != p.ClientID || c.hasOtherParty(p.ClientID) || token.IssuedAt.IsZero() {
		return person
	}
	person.AsOf = token.IssuedAt
	person.Lacks = p.rolesRuledOut(func(m Match) bool { return c.decide(m) && !c.meet(m) })
	return person
}

// decide reports whether the token has all claims that a condition tests.
func (c claims) decide(m Match) bool {
	if m.isEmailDomain() {
		return c["email"] != nil && c["email_verified"] != nil
	}
	return c.has(m.Claim)
}

// has reports whether a claim has a value, or is an empty list.
func (c claims) has(name string) bool {
	_, isList := c[name].([]any)
	return isList || len(c.values(name)) > 0
}

// hasOtherParty reports whether the token was issued to another client than the given one.
func (c claims) hasOtherParty(clientID string) bool {
	return c["azp"] != nil && !slices.Equal(c.values("azp"), []string{clientID})
}
