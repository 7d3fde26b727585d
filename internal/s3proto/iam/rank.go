package iam

import (
	"slices"
	"strconv"
	"strings"
)

// An Allow statement of a bucket policy is *limited* if its author was not allowed to weaken the bucket. Such a statement
// does not let anyone weaken the bucket. S3 can only replace a whole policy, so a client that adds one statement also
// stores the statements of all earlier authors. Each statement therefore takes its rank from the former policy.

// Ranks lists the limited statements of a policy, in the form in which they are stored. It is empty, or [AllLimited], or
// AllLimited followed by a space and the statements' numbers with commas between them.
type Ranks string

// AllLimited says that all Allow statements are limited.
const AllLimited Ranks = "limited"

// limits reports whether the statement with the given number is limited.
func (r Ranks) limits(number int) bool {
	list, isList := strings.CutPrefix(string(r), string(AllLimited)+" ")
	if !isList {
		return r != ""
	}
	return slices.Contains(strings.Split(list, ","), strconv.Itoa(number))
}

// Rank ranks the statements of a policy that replaces a former policy, which may be nil. The argument isPrivileged
// reports whether the new policy's author may weaken the bucket.
//
//   - An unchanged statement keeps its rank.
//   - Any other statement of an author without that privilege is limited.
//   - Any other statement of a privileged author is limited if it may be an edited form of a limited statement.
//     Otherwise, adding a user to a writer's statement would give that writer the privilege.
//
// The result grantsBypass reports that an author without the privilege has written a statement that names the
// governance bypass.
func (p *Policy) Rank(former *Policy, isPrivileged bool) (ranks Ranks, grantsBypass bool) {
	written, dropped := p.allows(), former.allows()
	var limited []int
	// Each former statement lends its rank only once. Otherwise a writer could copy an administrator's statement, and
	// keep the privilege after the administrator has removed the original.
	written = slices.DeleteFunc(written, func(s *statement) bool {
		i := slices.IndexFunc(dropped, func(was *statement) bool {
			return s.Sid == was.Sid && s.includes(was) && was.includes(s) && s.namesBypass() == was.namesBypass()
		})
		if i < 0 {
			return false
		}
		if dropped[i].limited {
			limited = append(limited, s.Number)
		}
		dropped = slices.Delete(dropped, i, i+1)
		return true
	})
	for _, s := range written {
		isEdited := slices.ContainsFunc(dropped, func(was *statement) bool { return was.limited && s.resembles(was) })
		if !isPrivileged || isEdited && !s.namesBypass() {
			limited = append(limited, s.Number)
			grantsBypass = grantsBypass || s.namesBypass()
		}
	}
	return encodeRanks(limited, len(p.allows())), grantsBypass
}

// encodeRanks encodes the numbers of the limited statements of a policy with the given number of Allow statements.
func encodeRanks(limited []int, allows int) Ranks {
	switch len(limited) {
	case 0:
		return ""
	case allows:
		return AllLimited
	}
	var numbers []string
	for _, n := range slices.Sorted(slices.Values(limited)) {
		numbers = append(numbers, strconv.Itoa(n))
	}
	return AllLimited + Ranks(" "+strings.Join(numbers, ","))
}

// HasLimited reports whether the policy has a limited statement.
func (p *Policy) HasLimited() bool {
	return slices.ContainsFunc(p.allows(), func(s *statement) bool { return s.limited })
}

// allows returns the Allow statements. A nil policy has none.
func (p *Policy) allows() (all []*statement) {
	for i := 0; p != nil && i < len(p.statements); i++ {
		if s := &p.statements[i]; !s.deny {
			all = append(all, s)
		}
	}
	return all
}

// resembles reports whether two Allow statements have a principal and an action in common.
func (s *statement) resembles(o *statement) bool {
	sharesPrincipal := slices.Contains(o.principals, everybody) ||
		slices.ContainsFunc(s.principals, func(name string) bool { return name == everybody || slices.Contains(o.principals, name) })
	return sharesPrincipal && slices.ContainsFunc(SupportedActions(), func(action string) bool {
		action = strings.ToLower(action)
		return s.coversAction(action) && o.coversAction(action)
	})
}

// namesBypass reports whether a statement singles out the governance bypass, rather than including it in a wildcard such
// as s3:*. Only a privileged author can have stored such a statement.
func (s *statement) namesBypass() bool {
	return !s.notAction && slices.ContainsFunc(s.actions, func(action pattern) bool {
		return action.match("s3:bypassgovernanceretention") && !action.match("s3:getobjectretention")
	})
}
