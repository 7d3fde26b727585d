package iam

import (
	"slices"
	"strings"
)

// PublicAccessBlock holds a bucket's restrictions on public access. The zero value restricts nothing.
type PublicAccessBlock struct {
	BlockPublicAcls       bool // BlockPublicAcls refuses an ACL that adds public access.
	IgnorePublicAcls      bool // IgnorePublicAcls disables the grants to AllUsers in all ACLs.
	BlockPublicPolicy     bool // BlockPublicPolicy refuses a policy that adds public access.
	RestrictPublicBuckets bool // RestrictPublicBuckets disables the public statements of the policy.
}

// Public reports whether the policy allows something to everybody, without a condition that limits
// the access to known users or networks.
func (p *Policy) Public() bool {
	return slices.ContainsFunc(p.statements, func(s statement) bool { return s.public() })
}

// AddsPublicTo reports whether replacing an older policy with p may give everybody some access that the older policy
// does not give. The older policy may be nil.
func (p *Policy) AddsPublicTo(old *Policy) bool {
	return slices.ContainsFunc(p.allows(), func(s *statement) bool {
		if !s.public() {
			return false
		}
		return !old.has(s) || slices.ContainsFunc(old.statements, func(was statement) bool { return was.mayRestrict(s) && !p.has(&was) })
	})
}

// mayRestrict reports whether a statement is a Deny that may refuse anonymous requests that an Allow matches.
func (s *statement) mayRestrict(allow *statement) bool {
	if !s.deny || !s.coversPrincipal(new(Request)) {
		return false
	}
	return s.mayShareResource(allow)
}

// mayShareResource reports whether two statements may match the same resource.
func (s *statement) mayShareResource(o *statement) bool {
	return s.notResource || o.notResource ||
		slices.ContainsFunc(s.resources, func(p pattern) bool { return slices.ContainsFunc(o.resources, p.mayOverlap) })
}

func (s *statement) public() bool {
	return !s.deny && slices.Contains(s.principals, everybody) &&
		!slices.ContainsFunc(s.conditions, func(c condition) bool { return c.restricts })
}

// The shortest network prefixes that do not count as public.
const (
	minBitsIPv4 = 8
	minBitsIPv6 = 32
)

// isRestriction reports whether one value of the condition names a fixed user or network. Other
// conditions, such as a Referer, are under the control of the client.
func (c *condition) isRestriction(want string) bool {
	if c.not || c.null || c.ifExists || c.forAll {
		return false
	}
	switch c.key {
	case "aws:username":
		return userName.MatchString(want) || emailName.MatchString(want)
	case UserID:
		return !strings.ContainsAny(want, "*?$")
	case sourceIP:
		network, err := parseNetwork(want)
		return err == nil && (network.Bits() >= minBitsIPv6 || !strings.Contains(want, ":") && network.Bits() >= minBitsIPv4)
	}
	return false
}

func (g Grant) public() bool { return g.Grantee == AllUsers }

// Public reports whether the ACL grants something to everybody.
func (a ACL) Public() bool { return slices.ContainsFunc(a, Grant.public) }

// AddsPublicTo reports whether the ACL grants everybody a permission that an older ACL does not grant to everybody.
func (a ACL) AddsPublicTo(old ACL) bool {
	return !slices.Contains(old, Grant{AllUsers, FullControl}) &&
		slices.ContainsFunc(a, func(g Grant) bool { return g.public() && !slices.Contains(old, g) })
}

// WithoutPublic returns a copy of the ACL without the grants to everybody.
func (a ACL) WithoutPublic() ACL { return slices.DeleteFunc(slices.Clone(a), Grant.public) }
