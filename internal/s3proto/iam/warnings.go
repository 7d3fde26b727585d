package iam

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci"
)

// This file finds the parts of a valid policy that do less than their author probably meant. No warning changes a decision.

// BucketPolicyWarnings returns the warnings about a bucket policy, in the order of the text. A stored policy that
// [ParsePolicy] would refuse gets one warning with the reason.
func BucketPolicyWarnings(bucket string, text []byte) []Problem {
	_, err := CheckBucketPolicy(bucket, text)
	if problem, ok := errors.AsType[Problem](err); ok {
		problem.Msg = "the policy may deny more or allow less than it says: " + problem.Msg
		return []Problem{problem}
	}
	p := parser{bucket: bucket, warns: true}
	return p.finishWarnings(p.policy(CleanText(text)))
}

// warn records a warning about a part of the text.
func (p *parser) warn(at []byte, format string, args ...any) {
	if p.warns {
		p.warnings = append(p.warnings, p.problem(at, fmt.Sprintf(format, args...)))
	}
}

// finishWarnings adds the warnings that depend on several statements, and returns all warnings in the order of the text.
func (p *parser) finishWarnings(policy *Policy) []Problem {
	for i := range policy.statements {
		s := &policy.statements[i]
		if missed := p.missedVersions(policy, s); len(missed) > 0 {
			msg := "a request with a version ID escapes this Deny, even in a bucket without versioning: add " + strings.Join(missed, ", ")
			p.warnings = append(p.warnings, Problem{s.Line, s.column, msg})
		}
		if bucket := p.unlistedBucket(policy, s); bucket != "" {
			msg := fmt.Sprintf("unlike in MinIO, a resource with /* does not allow listing its bucket: add the resource %q", resourcePrefix+bucket)
			p.warnings = append(p.warnings, Problem{s.Line, s.column, msg})
		}
	}
	slices.SortStableFunc(p.warnings, func(a, b Problem) int { return cmp.Or(a.Line-b.Line, a.Column-b.Column) })
	return p.warnings
}

// unlistedBucket finds a bucket whose objects an identity policy allows with s3:*, although no statement allows listing
// the bucket. It returns "" if there is no such bucket.
func (p *parser) unlistedBucket(policy *Policy, s *statement) string {
	const list = "s3:listbucket"
	if !p.identity || s.deny || s.notAction || s.notResource || !anyIncludes(s.actions, glob("s3:*")) {
		return ""
	}
	for _, r := range s.resources {
		bucket, whole := strings.CutSuffix(r.example("*", "?", func(token) string { return "$" }), "/*")
		lists := func(other statement) bool {
			return !other.deny && other.coversAction(list) && anyIncludes(other.resources, glob(bucket)) != other.notResource
		}
		if whole && foci.ValidateBucket(bucket) == nil && !slices.ContainsFunc(policy.statements, lists) {
			return bucket
		}
	}
	return ""
}

// missedVersions finds the cases in which s denies an action on objects, but the policy does not deny the matching
// action on versions. It returns those actions on versions, such as s3:GetObjectVersion. The version ID "null" names
// the object in a bucket without versioning, so a client can evade such a Deny for every object.
func (p *parser) missedVersions(policy *Policy, s *statement) (missed []string) {
	if !s.deny || !p.reaches(s, objectResource) {
		return nil
	}
	for _, call := range versioned {
		if plain := strings.ToLower(Action(call, false)); s.coversAction(plain) && s.impossibleKey(plain) == "" {
			missed = append(missed, Action(call, true))
		}
	}
	for i := 0; i < len(policy.statements) && len(missed) > 0; i++ {
		other := &policy.statements[i]
		denies := func(action string) bool { return other.coversAction(strings.ToLower(action)) }
		if other.deny && slices.ContainsFunc(missed, denies) && (other == s || p.includes(other, s)) {
			missed = slices.DeleteFunc(missed, denies)
		}
	}
	return missed
}

// includes reports whether s certainly applies to all the principals, objects and circumstances of another statement.
func (p *parser) includes(s, other *statement) bool {
	principals := s.notPrincipal == other.notPrincipal && isSubset(other.principals, s.principals)
	if s.notPrincipal {
		principals = other.notPrincipal && isSubset(s.principals, other.principals)
	} else if slices.Contains(s.principals, everybody) {
		principals = true
	}
	conditions := !slices.ContainsFunc(s.conditions, func(c condition) bool {
		return !slices.ContainsFunc(other.conditions, func(o condition) bool { return o.text == c.text })
	})
	switch {
	case !principals || !conditions:
		return false
	case s.notResource:
		return other.notResource && includesObjects(other.resources, s.resources)
	case other.notResource:
		return includesObjects(s.resources, []pattern{p.all(objectResource)})
	}
	return includesObjects(s.resources, other.resources)
}

func isSubset(some, all []string) bool {
	return !slices.ContainsFunc(some, func(name string) bool { return !slices.Contains(all, name) })
}

// includesObjects reports whether the outer patterns certainly match every object that the inner patterns match.
func includesObjects(outer, inner []pattern) bool {
	return !slices.ContainsFunc(inner, func(q pattern) bool { return q.canMatch(objectResource) && !anyIncludes(outer, q) })
}

// anyIncludes reports whether one of the patterns matches every text that q matches. It tests two examples of q. The
// short example omits each "*", and the long example replaces each "*" with a run of a character that no policy
// contains. A "*" in q can therefore be matched only by another "*".
func anyIncludes(patterns []pattern, q pattern) bool {
	const char = "\x00"
	name := func(t token) string { return "\x01" + t.key + "\x01" }
	short, long := q.example("", char, name), q.example(strings.Repeat(char, 8), char, name)
	return slices.ContainsFunc(patterns, func(p pattern) bool {
		p = slices.Clone(p)
		for i, t := range p {
			if t.kind == variable {
				p[i] = token{text: name(t)}
			}
		}
		return p.match(short) && p.match(long)
	})
}

// example returns a text that the pattern matches, with the given replacements for "*", "?" and the variables.
func (p pattern) example(star, char string, value func(token) string) string {
	var b strings.Builder
	for _, t := range p {
		switch t.kind {
		case literal:
			b.WriteString(t.text)
		case anyText:
			b.WriteString(star)
		case anyChar:
			b.WriteString(char)
		case variable:
			b.WriteString(value(t))
		}
	}
	return b.String()
}

// resourceKind is the kind of resource to which an action applies.
type resourceKind uint8

const (
	serviceResource resourceKind = iota // The resource of ListAllBuckets is the empty text.
	bucketResource
	objectResource
)

// fitHints says how to write a resource of each kind.
var fitHints = [...]string{
	serviceResource: `it needs the resource "*"`,
	bucketResource:  "it applies to buckets, so name a resource such as " + resourcePrefix + "BUCKET",
	objectResource:  "it applies to objects, so name a resource such as " + resourcePrefix + "BUCKET/*",
}

func kindOf(action string) resourceKind {
	switch object, inBucket := isObjectAction[action]; {
	case object:
		return objectResource
	case inBucket:
		return bucketResource
	}
	return serviceResource
}

// canMatch reports whether the pattern matches some valid resource of a kind.
func (p pattern) canMatch(kind resourceKind) bool {
	for _, star := range [...]string{"", "a", "aaa", "/a/", "a/a/", "aaa/a/"} {
		for _, char := range [...]string{"a", "/"} {
			text := p.example(star, char, func(token) string { return "aaa" })
			bucket, key, hasSlash := strings.Cut(text, "/")
			valid := foci.ValidateBucket(bucket) == nil
			if kind == serviceResource && text == "" || kind == bucketResource && valid && !hasSlash || kind == objectResource && valid && key != "" {
				return true
			}
		}
	}
	return false
}

// reaches reports whether the statement can match some resource of a kind.
func (p *parser) reaches(s *statement, kind resourceKind) bool {
	if !s.notResource {
		return slices.ContainsFunc(s.resources, func(r pattern) bool { return r.canMatch(kind) })
	}
	return !anyIncludes(s.resources, p.all(kind))
}

// all returns the pattern for all resources of a kind to which the policy can apply.
func (p *parser) all(kind resourceKind) pattern {
	buckets := cmp.Or(p.bucket, "*")
	return glob([...]string{serviceResource: "", bucketResource: buckets, objectResource: buckets + "/*"}[kind])
}

// impossibleKey returns a condition key if no request for the action can satisfy the conditions on that key. Otherwise
// it returns "".
func (s *statement) impossibleKey(action string) string {
	r := &Request{Value: func(string) (string, bool) { return "", false }}
	for i := range s.conditions {
		key := s.conditions[i].key
		info, _ := describeKey(key)
		// meets tests one value, or the absence of the key. Only the operator Null can reject an arbitrary value.
		meets := func(value string) bool {
			return !slices.ContainsFunc(s.conditions, func(c condition) bool {
				return c.key == key && (value != anyValue || c.null) && !c.holdsFor(r, strings.Fields(value), s.deny)
			})
		}
		values := info.values
		if !info.definedFor(action) {
			values = []string{""}
		} else if values == nil {
			values = []string{"", anyValue}
		}
		if !slices.ContainsFunc(values, meets) {
			return key
		}
	}
	return ""
}

// anyValue stands for the value of a condition key that a client can choose.
const anyValue = "\x00"

// knownActions returns the actions, in lower case and in order, that a predicate selects.
func (p *parser) knownActions(selects func(action string) bool) (all []string) {
	all = slices.AppendSeq(all, maps.Keys(isObjectAction))
	if p.identity {
		all = append(all, strings.ToLower(ListAllBuckets))
	}
	slices.Sort(all)
	return slices.DeleteFunc(all, func(action string) bool { return !selects(action) })
}

// warnIfIdle warns about the parts of a valid statement that can match no request. The texts of the actions and the
// resources are in the order of the statement's patterns.
func (p *parser) warnIfIdle(s *statement, actions, resources []string) {
	if s.notPrincipal && slices.Contains(s.principals, everybody) {
		p.warn(p.current, "the statement can match no request, because NotPrincipal excludes everybody")
		return
	}
	before := len(p.warnings)
	for i, text := range resources {
		r := s.resources[i]
		switch {
		case p.variables == variablesOff && strings.Contains(text, "${"):
			p.warn(p.listed[text], `the variable in %.200q is literal text: add "Version": "2012-10-17"`, text)
		case !r.canMatch(bucketResource) && !r.canMatch(objectResource):
			p.warn(p.listed[text], "the resource %.200q matches no bucket and no object: write a valid bucket name, and /* for its objects", text)
		}
	}
	if len(p.warnings) > before { // Further warnings could have the same cause.
		return
	}
	reached := [...]bool{p.reaches(s, serviceResource), p.reaches(s, bucketResource), p.reaches(s, objectResource)}
	if s.notAction {
		if s.whyIdle(p.knownActions(s.coversAction), reached) != "" {
			p.warn(p.current, "the statement can match no request: check its NotAction against its resources and conditions")
		}
		return
	}
	for i, text := range actions {
		matched := p.knownActions(s.actions[i].match)
		if why := s.whyIdle(matched, reached); why != "" && len(matched) > 0 { // The parser has dealt with unknown actions.
			p.warn(p.listed[text], "the action %.100q can match no request in this statement: %s", text, why)
		}
	}
	if len(p.warnings) == before && !s.notResource {
		p.warnOfUnusedResources(s, resources)
	}
}

// whyIdle explains why the statement matches none of the actions, or returns "" if it can match one. The reached
// argument holds the results of [parser.reaches] for each kind.
func (s *statement) whyIdle(actions []string, reached [3]bool) string {
	var ofResources, ofConditions string
	for _, action := range actions {
		if kind := kindOf(action); !reached[kind] {
			ofResources = fitHints[kind]
			continue
		}
		key := s.impossibleKey(action)
		if key == "" {
			return ""
		}
		i := slices.IndexFunc(s.conditions, func(c condition) bool { return c.key == key })
		ofConditions = "its requests never meet the condition on " + s.conditions[i].keyName
	}
	if s.notResource && ofResources != "" {
		ofResources = "NotResource excludes all of its resources"
	}
	return cmp.Or(ofConditions, ofResources, "the statement has no action")
}

// warnOfUnusedResources warns about each resource that fits no action. Policies commonly list BUCKET beside BUCKET/*
// regardless of their actions, so a resource gets no warning if another resource for the same bucket fits an action.
func (p *parser) warnOfUnusedResources(s *statement, resources []string) {
	var acts [3]bool
	for _, action := range p.knownActions(s.coversAction) {
		acts[kindOf(action)] = true
	}
	bucketOf := func(resource string) string {
		bucket, _, _ := strings.Cut(strings.TrimPrefix(resource, resourcePrefix), "/")
		return bucket
	}
	var used []pattern
	for i, text := range resources {
		for kind, has := range acts {
			if has && s.resources[i].canMatch(resourceKind(kind)) {
				used = append(used, glob(bucketOf(text)))
			}
		}
	}
	for _, text := range resources {
		if len(used) > 0 && !slices.ContainsFunc(used, func(bucket pattern) bool { return bucket.match(bucketOf(text)) }) {
			p.warn(p.listed[text], "the resource %.200q fits none of the statement's actions: BUCKET names a bucket, and BUCKET/* its objects", text)
		}
	}
}
