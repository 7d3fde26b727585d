package openid

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// maxShown limits the shown claims of one token, in bytes of JSON. It leaves room for the 200 group IDs that Entra can send.
const maxShown = 12 << 10

var (
	// secretClaim matches the names of claims that belong to the protocol's handshake, or that may hold a credential.
	secretClaim = regexp.MustCompile(`(?i)^(nonce|[a-z]+_hash|sid|session_state|_claim_sources)$|token$|secret|password`)
	// embeddedToken matches a JSON Web Token in the value of a claim.
	embeddedToken = regexp.MustCompile(`eyJ[\w-]+\.[\w-]*\.`)
)

// shownValue is one value of a claim.
type shownValue struct {
	Match
	rank int // rank decides which values are shown if not all of them fit. The lowest rank comes first.
}

// show returns claims as sorted lines of printable text in the form CLAIM=VALUE, as a rule would name them. If the
// claims exceed maxShown, it prefers the first value of each claim, and the claims that the rules test.
func (p *Provider) show(c claims) (lines []string) {
	tested := map[string]bool{}
	for _, r := range p.Rules {
		for _, m := range r.Claims {
			tested[m.Claim] = true
		}
	}
	values := c.flatten(nil, "", tested)
	slices.SortStableFunc(values, func(a, b shownValue) int { return cmp.Compare(a.rank, b.rank) })
	size := 0
	for _, v := range values {
		if embeddedToken.MatchString(v.Value) {
			v.Value = "REDACTED"
		}
		line := printable(v.Claim) + "=" + printable(v.Value)
		encoded, _ := json.Marshal(line) // A string can always be encoded.
		size += len(encoded) + 1
		if size > maxShown {
			break
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	if omitted := len(values) - len(lines); omitted > 0 {
		lines = append(lines, fmt.Sprintf("(%d more values)", omitted))
	}
	return lines
}

// flatten appends the values of all claims, including nested claims. An empty list has one empty value.
func (c claims) flatten(all []shownValue, prefix string, tested map[string]bool) []shownValue {
	for _, key := range slices.Sorted(maps.Keys(c)) {
		name := prefix + key
		if secretClaim.MatchString(key) || len(name) > MaxText {
			continue
		}
		if inner, ok := c[key].(map[string]any); ok {
			all = claims(inner).flatten(all, name+".", tested)
			continue
		}
		values := scalars(c[key])
		if len(values) == 0 {
			values = []string{""}
		}
		for i, value := range values {
			rank := 2 * min(i, 1)
			if !tested[name] {
				rank++
			}
			all = append(all, shownValue{Match{name, value}, rank})
		}
	}
	return all
}

// printable shortens a text, and quotes the text if it has control characters.
func printable(text string) string {
	var more string
	if len(text) > MaxText {
		text, more = strings.ToValidUTF8(text[:MaxText], ""), "…"
	}
	if text != "" && !isText(text) {
		text = strconv.Quote(text)
	}
	return text + more
}

// GroupOverage explains [Person.GroupOverage].
const GroupOverage = "the token has no groups, because the person is in more groups than Microsoft Entra puts into a token (group overage); " +
	"an administrator can make Entra send only the groups that are assigned to the application, or map app roles instead"

// hasGroupOverage reports whether the provider has replaced the groups with a reference to its directory.
func (c claims) hasGroupOverage() bool {
	return !c.has("groups") && (c.has("_claim_names.groups") || c.meet(Match{"hasgroups", "true"}))
}

// claimsError is the refusal of a token whose signature is valid. Its text does not include the claims.
type claimsError struct {
	error
	claims []string
}

func (e *claimsError) Unwrap() error { return e.error }

// refuse attaches the claims of a token with a valid signature to an error.
func (p *Provider) refuse(c claims, err error) error { return &claimsError{err, p.show(c)} }

// Refuse attaches the person's claims to an error; see [RefusedClaims].
func (p *Person) Refuse(err error) error { return &claimsError{err, p.Claims} }

// RefusedClaims returns the refused token's claims from an error, in the form of [Person.Claims]. It returns
// nil unless the token's signature was verified. Show the claims only to administrators.
func RefusedClaims(err error) []string {
	if refusal, ok := errors.AsType[*claimsError](err); ok {
		return refusal.claims
	}
	return nil
}
