package iam

import (
	"reflect"
	"slices"
	"strings"
)

// Author describes the client that has stored a bucket's setting. The zero value is an administrator.
type Author struct {
	// User names the user who has set all the protection in the setting, such as the Deny statements of a policy. It is
	// empty if an administrator or several users have contributed to that protection.
	User string
	// IsLimited reports that the author of a policy was not allowed to weaken the bucket. The policy then does not let anyone
	// weaken the bucket.
	IsLimited bool
}

// Meta returns the metadata of a setting's record. The dialect is empty unless the setting is a policy.
func (a Author) Meta(dialect string) string {
	switch {
	case a == Author{}:
		return dialect
	case a.IsLimited:
		return dialect + "\x00limited\x00" + a.User
	}
	return dialect + "\x00\x00" + a.User
}

// SplitMeta is the inverse of [Author.Meta].
func SplitMeta(meta string) (dialect string, a Author) {
	dialect, rest, _ := strings.Cut(meta, "\x00")
	mark, user, _ := strings.Cut(rest, "\x00")
	return dialect, Author{User: user, IsLimited: mark != ""}
}

// DropsDenyOf reports whether p drops or narrows a Deny statement of an older policy. A statement counts as kept if p
// has a counterpart that is at least as wide. It compares the elements of single statements, so it also reports a Deny
// that was split or reworded. A nil policy has no statements.
func (p *Policy) DropsDenyOf(old *Policy) bool {
	return old != nil && slices.ContainsFunc(old.statements, func(was statement) bool {
		return was.deny && (p == nil || !slices.ContainsFunc(p.statements, func(s statement) bool { return s.deny && s.includes(&was) }))
	})
}

// includes reports whether a statement certainly matches every request that another statement matches.
func (s *statement) includes(o *statement) bool {
	same := func(a, b pattern) bool { return reflect.DeepEqual(a, b) }
	return s.notPrincipal == o.notPrincipal && s.notAction == o.notAction && s.notResource == o.notResource &&
		isWider(s.principals, o.principals, s.notPrincipal, func(a, b string) bool { return a == b }) &&
		isWider(s.actions, o.actions, s.notAction, same) && isWider(s.resources, o.resources, s.notResource, same) &&
		isWider(s.conditions, o.conditions, true, func(a, b condition) bool { return a.text == b.text && a.hasVariables == b.hasVariables })
}

// isWider reports whether list a has all the items of list b. If the narrows argument is true, each item narrows a
// statement, so isWider swaps the lists.
func isWider[T any](a, b []T, narrows bool, equal func(T, T) bool) bool {
	if narrows {
		a, b = b, a
	}
	return !slices.ContainsFunc(b, func(item T) bool {
		return !slices.ContainsFunc(a, func(other T) bool { return equal(item, other) })
	})
}

// NamesBypass reports whether an Allow singles out the governance bypass, rather than including it in a wildcard such as s3:*.
func (p *Policy) NamesBypass() bool {
	return slices.ContainsFunc(p.statements, func(s statement) bool {
		return !s.deny && !s.notAction && slices.ContainsFunc(s.actions, func(action pattern) bool {
			return action.match("s3:bypassgovernanceretention") && !action.match("s3:getobjectretention")
		})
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
