package iam

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// MaxPolicy is the size limit of a policy, in bytes.
const MaxPolicy = 20 << 10

// ParsePolicy parses a policy that a client wants to store. It fails with MalformedPolicy,
// and names the cause, unless every element can be enforced as AWS documents it.
func ParsePolicy(bucket string, text []byte) (*Policy, error) {
	if len(text) > MaxPolicy {
		return nil, malformed("The policy is larger than %d bytes", MaxPolicy)
	}
	p := parser{bucket: bucket}
	policy := p.policy(text)
	if p.err != nil {
		return nil, p.err
	}
	return policy, nil
}

// LoadPolicy parses a stored policy, which another release may have accepted. It never
// fails. Where ParsePolicy would refuse an element, the result fails closed: in an Allow statement
// the element matches no request, and in a Deny statement it matches every request that it could
// refer to.
//
// meta is the [Author.Meta] that was stored with the policy. If the policy was stored under another dialect, the
// elements that [Dialect] adds count as unsupported. An upgrade therefore cannot activate an Allow or narrow a Deny.
func LoadPolicy(bucket string, text []byte, meta string) *Policy {
	dialect, author := SplitMeta(meta)
	p := parser{bucket: bucket, basic: dialect != Dialect}
	policy := p.policy(text)
	policy.degraded, policy.Author = p.err != nil, author
	for _, s := range policy.allows() {
		s.limited = author.Ranks.limits(s.Number)
	}
	return policy
}

// Dialect names the policy language that [ParsePolicy] accepts. Store it with each policy. It adds
// NotPrincipal, NotAction, NotResource, the set operators, roles, [UserID] and extendedKeys to the basic dialect,
// whose name is empty.
//
// Adding support for an element needs no new dialect if earlier releases refuse to store that element. No stored policy
// of this dialect can then contain the element by accident.
const Dialect = "2"

// TrimPolicy removes a byte order mark and white space from the start of a policy.
func TrimPolicy(text []byte) []byte {
	return bytes.TrimLeft(files.TrimByteOrderMark(text), " \t\r\n")
}

func malformed(format string, args ...any) *s3err.Fault {
	return s3err.MalformedPolicy.With(format, args...)
}

// invalid returns one of AWS's fixed messages, which clients compare literally. The
// offending value goes in the Detail element of the response.
func invalid(message, value string) error {
	return malformed("%s", message).About("Detail", foci.Clip(value))
}

// A parser records the first error and continues with a fail-closed substitute, so that ParsePolicy and LoadPolicy
// interpret the text in the same way.
type parser struct {
	bucket    string
	basic     bool // basic reports whether the policy was stored without [Dialect].
	session   bool // session is true if the policy has the form of a session policy, which has no principal and no bucket.
	identity  bool // identity reports whether the text is an identity policy. If it is set, the session field is set too.
	variables variableMode
	err       error
	warns     bool // warns reports whether the parser collects warnings.
	warnings  []Problem

	// The following fields locate errors and warnings. Each of their values is a subslice of the text field.
	text    []byte
	current []byte            // current is the statement that is being parsed, or the policy.
	listed  map[string][]byte // listed holds the actions and resources of the current statement.
	errAt   []byte
}

// failed records err, and reports whether it is an error.
func (p *parser) failed(err error) bool { return p.failedAt(nil, err) }

// failedAt is like failed for an error in the given part of the text. A nil part stands for the current statement.
func (p *parser) failedAt(part []byte, err error) bool {
	if err != nil && p.err == nil {
		p.err, p.errAt = err, part
		if part == nil {
			p.errAt = p.current
		}
	}
	return err != nil
}

// denyAll is a statement that denies every request. It replaces policy text that is so malformed that
// the parser cannot tell whether it is a Deny.
var denyAll = statement{deny: true, principals: []string{everybody}, actions: []pattern{anything}, resources: []pattern{anything}}

func (p *parser) policy(text []byte) *Policy {
	p.text, p.listed = text, map[string][]byte{}
	text = TrimPolicy(text)
	p.current = text
	o, ok := parseObject(text)
	if !bytes.HasPrefix(text, []byte("{")) {
		p.failed(malformed("Policies must be valid JSON and the first byte must be '{'"))
	}
	if !ok || !json.Valid(text) {
		p.failed(malformed("This policy contains invalid Json"))
		return &Policy{statements: []statement{denyAll}}
	}
	lists := o.get("Statement")
	if lists == nil {
		p.failed(malformed("Missing required field Statement"))
		return &Policy{statements: []statement{denyAll}}
	}
	p.checkMembers(o, "Version", "Id", "Statement")
	p.checkLabel(o, "Id")
	p.variables = p.version(o.get("Version"))
	if p.identity && p.variables == variablesOff {
		p.variables = variablesUnknown // A variable that counted as literal text would disable a Deny.
	}
	policy := new(Policy)
	for i, list := range lists {
		all := elements(list)
		if len(all) == 0 || isNull(list) {
			p.failedAt(list, malformed("Could not parse the policy: Statement is empty!"))
			continue
		}
		for j, text := range all {
			// If Statement is repeated, keep every Deny, but Allow statements only from the last
			// list.
			if s, ok := p.statement(text); ok && (s.deny || i == len(lists)-1) {
				s.Number = j + 1
				s.Line, s.column = position(p.text, text)
				policy.statements = append(policy.statements, s)
			}
		}
	}
	return policy
}

func (p *parser) version(values []json.RawMessage) variableMode {
	if len(values) > 1 {
		return variablesUnknown
	}
	if values == nil || isNull(values[0]) {
		return variablesOff
	}
	version, _ := stringOf(values[0])
	switch version {
	case "2008-10-17":
		return variablesOff
	case "2012-10-17":
		if p.basic {
			return variablesBasic
		}
		if p.identity {
			return variablesIdentity
		}
		return variablesOn
	}
	p.failedAt(values[0], invalid("The policy must contain a valid version string", version))
	return variablesUnknown
}

// checkMembers reports whether an object has only the given names, each at most once.
func (p *parser) checkMembers(o object, names ...string) bool {
	ok := true
	for _, m := range o {
		err := m.checkOnce()
		if !slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, m.name) }) {
			err = malformed("The policy element %.100q is not supported here: use %s", m.name, strings.Join(names, ", "))
		}
		ok = !p.failedAt(m.at, err) && ok
	}
	return ok
}

// checkLabel validates Id or Sid, which do not affect decisions.
func (p *parser) checkLabel(o object, name string) {
	for _, text := range o.get(name) {
		if _, ok := stringOf(text); !ok && !isNull(text) {
			p.failedAt(text, malformed("%s must be a string", name))
		}
	}
}

// statement parses one statement. It reports false for an Allow that must be ignored.
func (p *parser) statement(text json.RawMessage) (statement, bool) {
	p.current = text
	o, ok := parseObject(text)
	if !ok {
		p.failed(malformed("Each Statement must be a JSON object"))
		return denyAll, true
	}
	ok = p.checkMembers(o, p.elementNames()...)
	p.checkLabel(o, "Sid")
	s := statement{deny: p.denies(o.get("Effect")), strict: p.identity, Statement: Statement{Sid: sidOf(o)}}
	element := func(name string) ([]json.RawMessage, bool) {
		values, not, err := p.element(o, name, s.deny)
		ok = !p.failed(err) && ok
		return values, not
	}
	var principals, actions, resources []json.RawMessage
	principals, s.notPrincipal = element("Principal")
	actions, s.notAction = element("Action")
	resources, s.notResource = element("Resource")

	// A negated list fails closed in the opposite direction: it must shrink in a Deny and grow in an Allow.
	s.principals = p.principals(principals, s.deny != s.notPrincipal)
	covered, listed := p.stringsOf(resources), p.stringsOf(actions)
	if p.session && !s.deny {
		var grants bool
		listed, covered, grants = p.dropUnknown(&s, listed, covered)
		if !grants {
			return s, false
		}
	}
	if p.identity && !s.notAction && !s.notResource && len(covered) == 0 && areAdminActions(listed) {
		covered = []string{"*"}
	}
	s.resources = p.resources(covered, s.deny != s.notResource)
	fitting := covered
	if s.notAction || s.notResource {
		fitting = []string{"*"} // The listed actions need not fit the listed resources.
	}
	named := listed
	if s.notAction || p.session {
		named = nil // The condition keys need not fit the excluded actions, or the actions of a session policy.
	}
	var complete bool
	s.conditions, complete = p.conditions(o.get("Condition"), named)
	s.actions = p.actions(&s, listed, fitting)
	if p.warns && p.err == nil {
		p.warnIfIdle(&s, listed, covered)
	}
	return s, s.deny || ok && complete
}

// element returns the values of Principal, Action or Resource, or else of its negated form.
func (p *parser) element(o object, name string, deny bool) (values []json.RawMessage, not bool, err error) {
	values, negated := o.get(name), o.get("Not"+name)
	switch {
	case p.basic || negated == nil:
		return values, false, nil
	case values == nil && name == "Principal" && !deny:
		return negated, true, malformed("NotPrincipal cannot be used in an Allow: list the users in Principal")
	case values == nil:
		return negated, true, nil
	case name == "Principal" || !isEmpty(values) && !isEmpty(negated):
		return nil, false, malformed("A statement cannot have both %s and Not%s: remove one", name, name)
	}
	// Other stores print both forms, and leave the unused form empty.
	if isEmpty(negated) {
		return values, false, nil
	}
	return negated, true, nil
}

// isEmpty reports whether the value of an element is null or an empty list.
func isEmpty(values []json.RawMessage) bool {
	return len(values) == 1 && (isNull(values[0]) || len(elements(values[0])) == 0)
}

func sidOf(o object) string {
	for _, text := range o.get("Sid") {
		if sid, ok := stringOf(text); ok {
			return sid
		}
	}
	return ""
}

// elementNames returns the elements that a statement may have.
func (p *parser) elementNames() []string {
	switch {
	case p.session:
		return []string{"Sid", "Effect", "Action", "Resource", "Condition", "NotAction", "NotResource"}
	case p.basic:
		return []string{"Sid", "Effect", "Principal", "Action", "Resource", "Condition"}
	}
	return []string{"Sid", "Effect", "Principal", "Action", "Resource", "Condition", "NotPrincipal", "NotAction", "NotResource"}
}

// denies reports whether a statement must be treated as a Deny. Every statement that is not clearly
// an Allow is a Deny.
func (p *parser) denies(effects []json.RawMessage) bool {
	if effects == nil {
		p.failed(malformed("Missing required field Effect"))
	}
	deny := effects == nil
	for _, text := range effects {
		effect, _ := stringOf(text)
		if effect != "Allow" && effect != "Deny" {
			p.failedAt(text, malformed("Invalid effect: %.50s", effect))
		}
		deny = deny || effect != "Allow"
	}
	return deny
}

// stringsOf flattens the values of Action or Resource. An element that is not a string keeps
// its JSON text, which is never a valid action or resource.
func (p *parser) stringsOf(values []json.RawMessage) []string {
	var all []string
	for _, value := range values {
		for _, text := range elements(value) {
			s, _ := stringOf(text)
			all, p.listed[s] = append(all, s), text
		}
	}
	return all
}

const resourcePrefix = "arn:aws:s3:::"

func (p *parser) resources(all []string, deny bool) []pattern {
	if len(all) == 0 {
		all = []string{""}
	}
	var out []pattern
	for _, text := range all {
		r, err := p.resource(text)
		switch {
		case !p.failedAt(p.listed[text], err):
			out = append(out, r)
		case deny:
			out = append(out, p.widenResource(text))
		}
	}
	return out
}

func (p *parser) resource(text string) (pattern, error) {
	r, ok := strings.CutPrefix(text, resourcePrefix)
	if p.session {
		ok = ok && r != "" || text == "*"
	} else {
		ok = ok && (r == p.bucket || strings.HasPrefix(r, p.bucket+"/") || r == p.bucket+"*")
	}
	if !ok {
		return nil, invalid("Policy has invalid resource", text)
	}
	return compile(r, true, p.variables)
}

// widenResource returns a pattern that covers whatever a refused resource could mean: everything that starts with the
// text before the resource's first variable.
func (p *parser) widenResource(text string) pattern {
	if key, ok := strings.CutPrefix(text, resourcePrefix+p.bucket+"/"); ok {
		fixed, _, _ := strings.Cut(key, "${")
		return glob(p.bucket + "/" + fixed + "*")
	}
	return anything
}

func (p *parser) actions(s *statement, all, resources []string) []pattern {
	deny := s.deny != s.notAction
	if len(all) == 0 {
		p.failed(invalid(invalidAction, ""))
		if deny {
			return []pattern{anything}
		}
	}
	var out []pattern
	for _, text := range all {
		action := cmp.Or(actionAliases[strings.ToLower(text)], text)
		err := p.checkAction(action, resources)
		if err != nil && p.identity {
			err = unknownIdentityAction(s, action)
		}
		if !p.failedAt(p.listed[text], err) || deny {
			out = append(out, glob(strings.ToLower(action)))
		}
	}
	return out
}
