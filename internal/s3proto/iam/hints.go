package iam

import (
	"slices"
	"strings"
)

// maxHints limits each list of [Hints].
const maxHints = 50

// Hints holds the parts of keys that a client's policies mention. A user interface can try them to find the folders that
// the client may use. A hint grants nothing, and may come from a Deny or from a statement about another bucket.
type Hints struct {
	Prefixes []string // Prefixes holds the folders in resources, and the values of s3:prefix up to their first wildcard.
	Names    []string // Names holds an example for the last part of each resource, such as "x.jpg" for "photos/*.jpg".
}

// AddIdentity adds the hints of identity policies.
func (h *Hints) AddIdentity(all Attachments, r *Request) {
	for i := range all {
		h.Add(all[i].Policy, r.forIdentity())
	}
}

// Add adds the hints of the statements that apply to the request's principal. The policy may be nil.
func (h *Hints) Add(p *Policy, r *Request) {
	if p == nil {
		return
	}
	for i := range p.statements {
		s := &p.statements[i]
		if !s.coversPrincipal(r) {
			continue
		}
		for j := range s.conditions {
			for _, value := range s.conditions[j].prefixes {
				prefix, _, _ := strings.Cut(value.outline(r), wildcardMark)
				h.Prefixes = addHint(h.Prefixes, prefix)
			}
		}
		for _, resource := range s.resources {
			_, key, _ := strings.Cut(resource.outline(r), "/")
			fixed, _, _ := strings.Cut(key, wildcardMark)
			h.Prefixes = addHint(h.Prefixes, fixed[:strings.LastIndexByte(fixed, '/')+1])
			h.Names = addHint(h.Names, strings.ReplaceAll(key[strings.LastIndexByte(key, '/')+1:], wildcardMark, "x"))
		}
	}
}

func addHint(all []string, hint string) []string {
	if hint == "" || len(all) == maxHints || slices.Contains(all, hint) {
		return all
	}
	return append(all, hint)
}

// wildcardMark stands for a wildcard in the result of [pattern.outline].
const wildcardMark = "\x00"

// outline returns the text of a pattern with the request's variables. It returns "" if a variable has no value.
func (p pattern) outline(r *Request) string {
	resolved, _ := p.resolve(r)
	var b strings.Builder
	for _, t := range resolved {
		if t.kind == literal {
			b.WriteString(t.text)
		} else {
			b.WriteString(wildcardMark)
		}
	}
	return b.String()
}

// keepPrefix records a value of a condition for [Hints], if the condition tests s3:prefix.
func (c *condition) keepPrefix(value string, mode variableMode) {
	if c.key != "s3:prefix" {
		return
	}
	if p, err := compile(value, true, mode); err == nil {
		c.prefixes = append(c.prefixes, p)
	}
}
