package iam

import (
	"slices"
	"strings"
)

// DeniesEveryone returns the first Deny that matches every request for an action on a resource, whoever sends the request
// and however it is sent. Such a statement has the principal "*" and no condition.
func (p *Policy) DeniesEveryone(action, resource string) (Statement, bool) {
	if p == nil {
		return Statement{}, false
	}
	action = strings.ToLower(action)
	for i := range p.statements {
		s := &p.statements[i]
		isUnconditional := s.deny && !s.notPrincipal && slices.Contains(s.principals, everybody) && len(s.conditions) == 0
		if isUnconditional && s.coversAction(action) && s.alwaysCovers(resource) {
			return s.Statement, true
		}
	}
	return Statement{}, false
}

// alwaysCovers reports whether the statement matches a resource for all values of the policy variables.
func (s *statement) alwaysCovers(resource string) bool {
	isListed := slices.ContainsFunc(s.resources, func(p pattern) bool {
		if slices.ContainsFunc(p, func(t token) bool { return t.kind == variable }) {
			return s.notResource // The entry may exempt the resource for some requests, and cannot select it for all.
		}
		return p.match(resource)
	})
	return isListed != s.notResource
}
