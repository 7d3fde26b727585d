package iam

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

const invalidPrincipal = "Invalid principal in policy"

// RolePrefix distinguishes the name of a role from that of a user, which never has a slash.
const RolePrefix = "role/"

var (
	userName = regexp.MustCompile(`^[\w.-]+$`)
	// emailName matches the names of users that the basic dialect accepts only in an ARN.
	emailName = regexp.MustCompile(`^[\w.-]*[@+][\w.@+-]*$`)
	accountID = regexp.MustCompile(`^(\d{12}|\d{4}-\d{4}-\d{4})$`)
	// iamName captures the type and the name in the ARN of a user or a role. A cluster has no
	// accounts and no paths, so both are ignored.
	iamName = regexp.MustCompile(`^arn:aws:iam::(?:\*|[^:*?$]*):(user|role)/(?:[^*?$]*/)?([\w+=,.@-]+)$`)
)

// principals parses the values of Principal: "*", a user, a role, a list of users and roles, or any of these
// inside {"AWS": …}.
func (p *parser) principals(values []json.RawMessage, deny bool) []string {
	if p.session {
		return []string{everybody}
	}
	var names []string
	if values == nil {
		values = []json.RawMessage{json.RawMessage("[]")}
	}
	for _, value := range values {
		o, _ := parseObject(value)
		if len(o) == 0 {
			names = append(names, p.users(value, deny)...)
		}
		for _, m := range o {
			names = append(names, p.principalsOfType(m, deny)...)
		}
	}
	return names
}

func (p *parser) principalsOfType(m member, deny bool) []string {
	if !strings.EqualFold(m.name, "AWS") {
		p.failed(malformed(`The principal type %.100q is not supported: use "*" or {"AWS": USERS}`, m.name))
		// Services and federated identities cannot send requests, so a Deny for them can be
		// dropped.
		if deny && !strings.EqualFold(m.name, "Service") && !strings.EqualFold(m.name, "Federated") {
			return []string{everybody}
		}
		return nil
	}
	if p.failed(m.checkOnce()) && !deny {
		return nil
	}
	var names []string
	for _, list := range m.values {
		names = append(names, p.users(list, deny)...)
	}
	return names
}

// users parses one principal or a list of principals.
func (p *parser) users(list json.RawMessage, deny bool) []string {
	all := elements(list)
	if len(all) == 0 {
		all = []json.RawMessage{list} // refused below, like any value that is not a string
	}
	var names []string
	for _, text := range all {
		name, err := parseUser(text)
		if plain, ok := stringOf(text); ok && !p.basic && emailName.MatchString(plain) {
			name, err = plain, nil
		}
		if role, ok := strings.CutPrefix(name, RolePrefix); ok && p.basic {
			err = malformed("The principal %.200s was not supported when the policy was stored", text)
			if deny {
				names = append(names, role) // In the basic dialect, such a Deny also applies to the user of that name.
			}
		}
		if !p.failed(err) || deny {
			names = append(names, name)
		} else if name, ok := stringOf(text); ok && userName.MatchString(name) {
			names = append(names, name) // a stored Allow keeps a user whose name looks like an account ID
		}
	}
	if len(all) > 1 && slices.Contains(names, everybody) {
		p.failed(invalid(invalidPrincipal, `"*" in a list with other principals`))
		if !deny {
			return nil
		}
	}
	return names
}

// parseUser returns the name in a principal. On error it still returns a name: the principal to
// which a stored Deny applies.
func parseUser(text json.RawMessage) (string, error) {
	name, ok := stringOf(text)
	principal, isARN := principalOfARN(name)
	switch {
	case !ok || name == "":
		return everybody, invalid(invalidPrincipal, string(text))
	case name == everybody, userName.MatchString(name) && !accountID.MatchString(name):
		return name, nil
	case isARN:
		return principal, nil
	}
	return everybody, malformed(`The principal %.200q is not supported: use "*", a user name, arn:aws:iam::ACCOUNT:user/NAME or arn:aws:iam::ACCOUNT:role/NAME`, name)
}

// principalOfARN returns the principal that the ARN of a user or a role names, in the form of [Request.Principal].
func principalOfARN(text string) (string, bool) {
	switch arn := iamName.FindStringSubmatch(text); {
	case arn == nil:
		return "", false
	case arn[1] == "role":
		return RolePrefix + arn[2], true
	default:
		return arn[2], true
	}
}
