package iam

import (
	"slices"
	"strings"
)

// Author describes the client that has stored a bucket's setting. The zero value is an administrator.
type Author struct {
	// User names the user who has set all the protection in the setting, such as the Deny statements of a policy. It is
	// empty if an administrator or several users have contributed to that protection.
	User string
	// Ranks lists the statements of a policy that do not let anyone weaken the bucket.
	Ranks Ranks
}

// Meta returns the metadata of a setting's record. The dialect is empty unless the setting is a policy or an ACL.
func (a Author) Meta(dialect string) string {
	if a == (Author{}) {
		return dialect
	}
	return dialect + "\x00" + string(a.Ranks) + "\x00" + a.User
}

// SplitMeta is the inverse of [Author.Meta].
func SplitMeta(meta string) (dialect string, a Author) {
	dialect, rest, _ := strings.Cut(meta, "\x00")
	mark, user, _ := strings.Cut(rest, "\x00")
	return dialect, Author{User: user, Ranks: Ranks(mark)}
}

// DropsDenyOf reports whether p drops or narrows a Deny statement of an older policy. A statement counts as kept if p
// has a counterpart that is at least as wide. It compares the elements of single statements, so it also reports a Deny
// that was split or reworded. A nil policy has no statements.
func (p *Policy) DropsDenyOf(old *Policy) bool {
	return old != nil && slices.ContainsFunc(old.statements, func(was statement) bool { return was.deny && !p.has(&was) })
}

// IsWithin reports whether p certainly allows nothing that an older policy does not allow, and keeps all its Deny statements.
func (p *Policy) IsWithin(old *Policy) bool {
	return !p.DropsDenyOf(old) && !slices.ContainsFunc(p.allows(), func(s *statement) bool { return !old.has(s) })
}

// SharesGrantWith reports whether two policies name the same principal in Allow statements that may match the same request.
func (p *Policy) SharesGrantWith(other *Policy) bool {
	for _, s := range p.allows() {
		for _, o := range other.allows() {
			namesSame := slices.ContainsFunc(s.principals, func(name string) bool { return slices.Contains(o.principals, name) })
			if namesSame && s.resembles(o) && s.mayShareResource(o) {
				return true
			}
		}
	}
	return false
}

// has reports whether the policy has a statement that has the same effect as another statement, and is at least as wide.
func (p *Policy) has(o *statement) bool {
	return p != nil && slices.ContainsFunc(p.statements, func(s statement) bool { return s.deny == o.deny && s.includes(o) })
}

// includes reports whether a statement certainly matches every request that another statement matches.
func (s *statement) includes(o *statement) bool {
	return s.notPrincipal == o.notPrincipal && s.notAction == o.notAction && s.notResource == o.notResource &&
		isWider(s.principals, o.principals, s.notPrincipal, func(a, b string) bool { return a == b }) &&
		isWider(s.actions, o.actions, s.notAction, pattern.includes) && isWider(s.resources, o.resources, s.notResource, pattern.includes) &&
		isWider(s.conditions, o.conditions, true, func(a, b condition) bool { return a.text == b.text && a.hasVariables == b.hasVariables })
}

// isWider reports whether each item of list b is included in an item of list a. If the narrows argument is true, each
// item narrows a statement, so isWider swaps the lists.
func isWider[T any](a, b []T, narrows bool, includes func(outer, inner T) bool) bool {
	if narrows {
		a, b = b, a
	}
	return !slices.ContainsFunc(b, func(item T) bool {
		return !slices.ContainsFunc(a, func(other T) bool { return includes(other, item) })
	})
}

// MayDeny is like [Attachments.MayDeny] for a bucket policy. If onlySelective is set, it skips the statements that
// treat all clients alike, because a client cannot evade those statements by granting access to another client.
func (p *Policy) MayDeny(r *Request, t Target, onlySelective bool) bool {
	action := strings.ToLower(t.Action)
	return slices.ContainsFunc(p.statements, func(s statement) bool {
		if !s.deny || !s.coversAction(action) || onlySelective && !s.isSelective() {
			return false
		}
		mayMatch := func(r *Request) bool {
			some, _ := s.reach(r, t)
			return some && s.coversPrincipal(r) && s.conditionsHold(r, true)
		}
		return mayMatch(r) || r.AsUser != nil && s.deniesByName(r.AsUser.Principal) && mayMatch(r.AsUser)
	})
}

// isSelective reports whether the effect of a statement depends on the client's name.
func (s *statement) isSelective() bool {
	hasName := func(p pattern) bool {
		return slices.ContainsFunc(p, func(t token) bool { return t.kind == variable && namesClient(t.key) })
	}
	return s.notPrincipal || !slices.Contains(s.principals, everybody) || slices.ContainsFunc(s.resources, hasName) ||
		slices.ContainsFunc(s.conditions, func(c condition) bool { return namesClient(c.key) || c.hasVariables })
}

// DropsPartOf reports whether b lacks a restriction that an older public access block has.
func (b PublicAccessBlock) DropsPartOf(old PublicAccessBlock) bool {
	return old.BlockPublicAcls && !b.BlockPublicAcls || old.IgnorePublicAcls && !b.IgnorePublicAcls ||
		old.BlockPublicPolicy && !b.BlockPublicPolicy || old.RestrictPublicBuckets && !b.RestrictPublicBuckets
}
