package iam

import (
	"slices"
	"strings"
)

// Policy is a parsed bucket policy, session policy or identity policy.
type Policy struct {
	Author Author // Author is zero unless the policy is a stored bucket policy.

	statements []statement
	degraded   bool
	// inactive holds the actions, in lower case, that an identity policy cannot allow because they are newer than the policy.
	inactive map[string]bool
}

// Statement identifies a statement in the text of its policy. The zero value stands for no statement.
type Statement struct {
	Number int    `json:"number"` // Number and Line count from 1.
	Line   int    `json:"line"`
	Sid    string `json:"sid,omitempty"`
}

type statement struct {
	Statement
	column     int  // column is the position of the statement in its line.
	strict     bool // strict reports whether the statement belongs to an identity policy.
	limited    bool // limited reports that an Allow does not let anyone weaken the bucket; see [Policy.Rank].
	deny       bool
	principals []string  // user names, role names after RolePrefix, or everybody
	actions    []pattern // in lower case
	resources  []pattern // resources are patterns for BUCKET or BUCKET/KEY.
	conditions []condition

	// Each of these flags reports whether the statement matches everything except the list above.
	notPrincipal, notAction, notResource bool
}

// everybody is the principal that matches all requests, including anonymous ones.
const everybody = "*"

// Request is the input of an access decision.
type Request struct {
	// Principal is the user's name, or [RolePrefix] and the role's name. It is empty if the request is not signed.
	Principal string
	// Aliases lists further names of the principal: a person's own name, and each of the person's roles.
	Aliases []string
	// Ended lists the names of roles that the principal has lost. They match only the Principal of a Deny.
	Ended []string
	// AsUser is nil unless a user has assumed the principal's role. It is then the same request with that user as its
	// principal, and is checked only against the Deny statements that name the user.
	AsUser *Request
	Action string
	// Resource is BUCKET or BUCKET/KEY.
	Resource string
	// Value returns the value of a condition key, which is given in lower case, and reports
	// whether the request has the key.
	Value func(key string) (string, bool)
	// Values is like Value for the keys in extendedKeys. Its pending result is true if the values are not known yet. A
	// condition on a pending key is evaluated in the request's favor, so the caller must decide again when it knows the
	// values.
	Values func(key string) (values []string, pending bool)
	// Claims maps the names of a person's claims, in lower case, to their values. Only identity policies can use them.
	Claims map[string]string
	// RestrictPublic disables the Allow statements that make the policy public.
	RestrictPublic bool
	// Weakens reports that the request weakens a bucket, which disables the limited statements.
	Weakens bool
}

// UnknownAddress is the value of aws:SourceIp for a client whose address a proxy hides. The client could have any
// address, so no Allow that depends on the address matches, and every such Deny does.
const UnknownAddress = "unknown"

func (r *Request) hidesAddress() bool {
	value, _ := r.Value(sourceIP)
	return value == UnknownAddress
}

// isFrom reports whether a name refers to the request's principal.
func (r *Request) isFrom(name string) bool {
	return name != "" && (name == r.Principal || slices.Contains(r.Aliases, name))
}

// values is like the lookup method for a key of either dialect.
func (r *Request) values(key string) (values []string, pending bool) {
	if isVariable(key) || isClaim(key) {
		if value, ok := r.lookup(key); ok {
			return []string{value}, false
		}
		return nil, false
	}
	if key == viaService { // No AWS service makes requests to Foci on behalf of a client.
		return []string{"false"}, false
	}
	if info, _ := describeKey(key); !info.definedFor(r.Action) {
		return nil, false
	}
	return r.Values(key)
}

// lookup returns the value of a condition key. A key exists only for the actions that define
// it: a "prefix" parameter on a GetObject request is not s3:prefix.
func (r *Request) lookup(key string) (string, bool) {
	if claim, ok := strings.CutPrefix(key, ClaimPrefix); ok {
		value, ok := r.Claims[claim]
		return value, ok
	}
	if !keys[key].definedFor(r.Action) {
		return "", false
	}
	return r.Value(key)
}

// Decision is the result of evaluating a policy.
type Decision uint8

// The decisions.
const (
	NoMatch Decision = iota // no statement matches
	Allowed                 // an Allow matches and no Deny does
	Denied                  // a Deny matches, which overrides rights and ACLs too
)

// Decide evaluates the policy for a request. For a nil policy, the decision is NoMatch.
func (p *Policy) Decide(r *Request) Decision {
	d, _ := p.Explain(r)
	return d
}

// Explain is like [Policy.Decide], and also returns the first matching Deny, or else the first matching Allow.
func (p *Policy) Explain(r *Request) (d Decision, by Statement) {
	if p == nil {
		return NoMatch, by
	}
	action := strings.ToLower(r.Action)
	for i := range p.statements {
		s := &p.statements[i]
		if r.AsUser != nil && s.deniesByName(r.AsUser.Principal) && s.covers(r.AsUser, action) {
			return Denied, s.Statement
		}
		if r.RestrictPublic && s.public() || r.Weakens && s.limited || !s.deny && p.inactive[action] || !s.covers(r, action) {
			continue
		}
		if s.deny {
			return Denied, s.Statement
		}
		if d == NoMatch {
			d, by = Allowed, s.Statement
		}
	}
	return d, by
}

// deniesByName reports whether the statement is a Deny that selects a user, as a principal or by a condition on
// aws:username. A Deny for everybody except some principals does not count, because it may exempt the user's role.
func (s *statement) deniesByName(user string) bool {
	return s.deny && !s.notPrincipal && (slices.Contains(s.principals, user) ||
		slices.ContainsFunc(s.conditions, func(c condition) bool { return c.key == "aws:username" && !c.not && !c.null }))
}

// covers reports whether the statement matches a request. action is r.Action in lower case.
func (s *statement) covers(r *Request, action string) bool {
	resource := func(p pattern) bool {
		p, ok := s.resolve(p, r)
		return ok && p.match(r.Resource)
	}
	return s.coversPrincipal(r) && s.coversAction(action) &&
		slices.ContainsFunc(s.resources, resource) != s.notResource &&
		!slices.ContainsFunc(s.conditions, func(c condition) bool { return !c.holds(r, s.deny) })
}

// coversAction reports whether the statement matches an action, which is given in lower case.
func (s *statement) coversAction(action string) bool {
	return slices.ContainsFunc(s.actions, func(p pattern) bool { return p.match(action) }) != s.notAction
}

// resolve replaces the variables in one of the statement's resources. It reports false if the resource matches nothing.
func (s *statement) resolve(p pattern, r *Request) (pattern, bool) {
	resolved, ok := p.resolve(r)
	isHidden := p.usesAddress() && r.hidesAddress()
	switch {
	case ok && !isHidden:
		return resolved, true
	case s.notResource && !s.deny: // A NotResource entry with an unresolved variable must not widen an Allow.
		return anything, true
	case (s.strict || isHidden) && s.deny && !s.notResource:
		return p.withWildcards(), true
	}
	return nil, false
}

func (s *statement) coversPrincipal(r *Request) bool {
	if slices.Contains(s.principals, everybody) || slices.ContainsFunc(s.principals, r.isFrom) {
		return !s.notPrincipal
	}
	return s.notPrincipal || s.deny && slices.ContainsFunc(r.Ended, func(name string) bool { return slices.Contains(s.principals, name) })
}

// HasDeny reports whether the policy has a Deny statement.
func (p *Policy) HasDeny() bool {
	return p != nil && slices.ContainsFunc(p.statements, func(s statement) bool { return s.deny })
}

// Degraded reports whether [LoadPolicy] had to narrow an Allow, widen a Deny or skip an
// element, because [ParsePolicy] refuses the text.
func (p *Policy) Degraded() bool { return p != nil && p.degraded }
