package iam

import (
	"iter"
	"slices"
	"strings"
)

// Attached is an identity policy of a client.
type Attached struct {
	Name   string
	Holder string // Holder says what the policy is attached to, as in "user ann" or "role staff".
	// DenyOnly reports whether the client has only the policy's Deny statements, for example because the role has ended.
	DenyOnly bool
	// Policy is nil if the policy is missing or damaged. Such a policy denies everything.
	Policy *Policy
}

// Attachments holds identity policies that are evaluated together: a Deny in any policy overrides the Allows of all.
type Attachments []Attached

// Match names the statement that has decided a request.
type Match struct {
	*Attached
	Statement Statement
}

var unreadable = &Policy{statements: []statement{denyAll}}

func (a *Attached) policy() *Policy {
	if a.Policy == nil {
		return unreadable
	}
	return a.Policy
}

// forIdentity returns the request as identity policies see it: a user who has assumed a role still has the user's own
// name.
func (r *Request) forIdentity() *Request {
	if r.AsUser != nil {
		return r.AsUser
	}
	return r
}

// Decide evaluates the policies for a request. The match is zero if the decision is NoMatch.
func (all Attachments) Decide(r *Request) (d Decision, m Match) {
	for i := range all {
		a := &all[i]
		switch one, by := a.policy().Explain(r.forIdentity()); {
		case one == Denied:
			return Denied, Match{a, by}
		case one == Allowed && !a.DenyOnly && d == NoMatch:
			d, m = Allowed, Match{a, by}
		}
	}
	return d, m
}

// statements yields the Deny statements, or the Allow statements that are in force.
func (all Attachments) statements(deny bool) iter.Seq2[*Attached, *statement] {
	return func(yield func(*Attached, *statement) bool) {
		for i := range all {
			a := &all[i]
			statements := a.policy().statements
			for j := range statements {
				if statements[j].deny == deny && (deny || !a.DenyOnly) && !yield(a, &statements[j]) {
					return
				}
			}
		}
	}
}

// HasDeny reports whether any policy has a Deny statement.
func (all Attachments) HasDeny() bool { return all.has(true) }

// HasAllow reports whether any policy has an Allow statement that is in force.
func (all Attachments) HasAllow() bool { return all.has(false) }

func (all Attachments) has(deny bool) bool {
	for range all.statements(deny) {
		return true
	}
	return false
}

// Target is a set of future requests of one client: one action, on one resource or on all objects of a bucket.
//
// The methods that take a Target also take a request. They use only the client's name and claims and, if the request has
// them, its address, TLS state and signature. Any other condition may be true for some of the future requests and false
// for others.
type Target struct {
	Action   string
	Resource string // Resource is BUCKET or BUCKET/KEY.
	// AllObjects reports whether the target is all objects in the bucket that Resource names, rather than the bucket itself.
	AllObjects bool
	// AllBuckets reports whether the target is all buckets whose names begin with Resource.
	AllBuckets bool
}

// InBucket returns the target of an action on a bucket or on all of its objects, whichever the action applies to.
func InBucket(action, bucket string) Target {
	return Target{Action: action, Resource: bucket, AllObjects: AppliesToObjects(action)}
}

// MayDeny reports whether a Deny could match a request of the target.
func (all Attachments) MayDeny(r *Request, t Target) (Match, bool) {
	return all.find(r, t, true, false)
}

// DeniesAll reports whether one Deny matches every request of the target.
func (all Attachments) DeniesAll(r *Request, t Target) bool {
	_, found := all.find(r, t, true, true)
	return found
}

// AllowsAll reports whether one Allow matches every request of the target. It ignores the Deny statements.
func (all Attachments) AllowsAll(r *Request, t Target) bool {
	_, found := all.find(r, t, false, true)
	return found
}

// MayAllowIn reports whether an Allow could match a request for a bucket or one of its objects.
func (all Attachments) MayAllowIn(r *Request, bucket string) bool {
	r = r.forIdentity()
	for a, s := range all.statements(false) {
		if !s.conditionsHold(r, true) {
			continue
		}
		onBucket, _ := s.reach(r, Target{Resource: bucket})
		onObjects, _ := s.reach(r, Target{Resource: bucket, AllObjects: true})
		if (onBucket || onObjects) && slices.ContainsFunc(foldedActions, func(action string) bool {
			object, inBucket := isObjectAction[action]
			return inBucket && (object && onObjects || !object && onBucket) && !a.Policy.inactive[action] && s.coversAction(action)
		}) {
			return true
		}
	}
	return false
}

// BucketPatterns returns patterns that match all buckets if the policies allow [ListAllBuckets], and otherwise at least
// the buckets for which [Attachments.MayAllowIn] is true. A pattern is a name, or a prefix followed by "*".
func (all Attachments) BucketPatterns(r *Request) (patterns []string) {
	if all.AllowsAll(r, Target{Action: ListAllBuckets}) {
		return []string{"*"}
	}
	for _, s := range all.statements(false) {
		if s.notResource {
			return []string{"*"}
		}
		for _, p := range s.resources {
			if p, ok := s.resolve(p, r.forIdentity()); ok {
				patterns = append(patterns, p.bucketPattern())
			}
		}
	}
	return patterns
}

// bucketPattern returns the bucket of a resolved resource, with "*" in place of everything from the first wildcard on.
func (p pattern) bucketPattern() string {
	var text strings.Builder
	for _, t := range p {
		if t.kind != literal {
			text.WriteByte('*')
			break
		}
		text.WriteString(t.text)
	}
	bucket, _, _ := strings.Cut(text.String(), "/")
	return bucket
}

// find returns the first matching Deny if the deny argument is set, and otherwise the first matching Allow. If the
// every argument is set, the statement must match every request of the target. Otherwise it is enough that the
// statement could match some request.
func (all Attachments) find(r *Request, t Target, deny, every bool) (Match, bool) {
	r = r.forIdentity()
	action := strings.ToLower(t.Action)
	for a, s := range all.statements(deny) {
		if !s.coversAction(action) || !deny && a.Policy.inactive[action] || !s.conditionsHold(r, !every) {
			continue
		}
		if some, whole := s.reach(r, t); whole || some && !every {
			return Match{a, s.Statement}, true
		}
	}
	return Match{}, false
}

// conditionsHold evaluates the conditions that are the same for all requests of a [Target], and assumes the given
// result for all other conditions.
func (s *statement) conditionsHold(r *Request, assumed bool) bool {
	for i := range s.conditions {
		c, holds := &s.conditions[i], assumed
		if r.describesClient(c.key) {
			holds = c.holds(r, s.deny)
		}
		if !holds {
			return false
		}
	}
	return true
}

// describesClient reports whether a condition key describes the client or its connection, and whether r has a value for
// the key. Any other request that the client sent instead of r would have the same value.
func (r *Request) describesClient(key string) bool {
	switch key {
	case viaService:
		return true
	case sourceIP:
		_, known := r.Value(sourceIP)
		return known
	case secureTransport, TLSVersion, AuthType, SignatureAge:
		_, connected := r.Value(secureTransport)
		return connected
	}
	return namesClient(key)
}

// reach reports whether the statement's resources may match some of the target's resources, and whether they
// certainly match all of them.
func (s *statement) reach(r *Request, t Target) (some, whole bool) {
	for _, p := range s.resources {
		p, ok := s.resolve(p, r)
		switch {
		case !ok:
		case t.AllBuckets && slices.ContainsFunc(p, func(part token) bool { return strings.Contains(part.text, "/") }): // p matches only objects.
		case t.AllObjects, t.AllBuckets:
			prefix := t.Resource
			if t.AllObjects {
				prefix += "/"
			}
			some = some || p.matchesBelow(prefix)
			whole = whole || len(p) > 0 && p[len(p)-1].kind == anyText && p.match(prefix)
		case p.match(t.Resource):
			some, whole = true, true
		}
	}
	if s.notResource {
		return !whole, !some
	}
	return some, whole
}

// matchesBelow reports whether a resolved pattern matches some text that starts with prefix.
func (p pattern) matchesBelow(prefix string) bool {
	for _, t := range p {
		switch {
		case prefix == "", t.kind == anyText:
			return true
		case t.kind == anyChar:
			prefix = skipChar(prefix)
		case strings.HasPrefix(prefix, t.text):
			prefix = prefix[len(t.text):]
		default:
			return strings.HasPrefix(t.text, prefix)
		}
	}
	return prefix == ""
}
