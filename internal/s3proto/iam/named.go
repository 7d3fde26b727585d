package iam

import (
	"slices"
	"strings"
)

// AllowsByName reports whether an Allow matches a request through a resource that has no wildcard in the bucket's name.
// It ignores the Deny statements.
func (all Attachments) AllowsByName(r *Request) bool {
	r, action := r.forIdentity(), strings.ToLower(r.Action)
	for a, s := range all.statements(false) {
		if s.notResource || a.Policy.inactive[action] {
			continue
		}
		named := *s
		named.resources = slices.DeleteFunc(slices.Clone(s.resources), pattern.hasWildcardInBucket)
		if named.covers(r, action) {
			return true
		}
	}
	return false
}

// hasWildcardInBucket reports whether a resource has a wildcard before its first slash.
func (p pattern) hasWildcardInBucket() bool {
	for _, t := range p {
		switch {
		case t.kind == anyText, t.kind == anyChar:
			return true
		case t.kind == literal && strings.Contains(t.text, "/"):
			return false
		}
	}
	return false
}
