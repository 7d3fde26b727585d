package iam

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/foci-store/foci/internal/base/files"
)

// MaxIdentityPolicy is the size limit of an identity policy, in bytes. MinIO accepts 20 KiB, and the translation of an
// import can be more than ten times as long.
const MaxIdentityPolicy = 256 << 10

// Problem is an error or a warning in the text of a policy.
type Problem struct {
	Line, Column int // Line and Column count from 1. A column is one character.
	Msg          string
}

// Error implements error.
func (p Problem) Error() string {
	return fmt.Sprintf("line %d, column %d: %s", p.Line, p.Column, p.Msg)
}

// CleanText removes a byte order mark, and replaces CRLF with LF. The lines and columns stay the same.
func CleanText(text []byte) []byte {
	return bytes.ReplaceAll(files.TrimByteOrderMark(text), []byte("\r\n"), []byte("\n"))
}

// ParseIdentityPolicy validates an identity policy before it is stored. Its error is a [Problem]. The warnings name the
// parts that have no effect. They also name each Deny that covers an action on objects but not the same action on
// versions. Store the text together with [SupportedActions].
func ParseIdentityPolicy(text []byte) (policy *Policy, warnings []Problem, err error) {
	p := parser{session: true, identity: true, warns: true, text: CleanText(text)}
	if err := p.checkSyntax(); err != nil {
		return nil, nil, err
	}
	policy = p.policy(p.text)
	if p.err != nil {
		return nil, nil, p.problem(p.errAt, withDetails(p.err))
	}
	return policy, p.finishWarnings(policy), nil
}

// LoadIdentityPolicy parses a stored identity policy. Like [LoadPolicy], it fails closed instead of returning an error.
//
// The actions argument is the result of [SupportedActions] in the release that stored the policy. The policy allows
// none of the actions that were added later, whether it names them or matches them with a wildcard. A Deny applies to
// all actions.
func LoadIdentityPolicy(text []byte, actions []string) *Policy {
	p := parser{session: true, identity: true}
	policy := p.policy(text)
	policy.degraded, policy.inactive = p.err != nil, map[string]bool{}
	for _, action := range supportedActions {
		if !slices.Contains(actions, action) {
			policy.inactive[strings.ToLower(action)] = true
		}
	}
	return policy
}

func (p *parser) problem(at []byte, msg string) Problem {
	line, column := position(p.text, at)
	return Problem{line, column, msg}
}

// checkSyntax fails unless the text is JSON in UTF-8 within the size limit.
func (p *parser) checkSyntax() error {
	if len(p.text) > MaxIdentityPolicy {
		return p.problem(p.text[MaxIdentityPolicy:], fmt.Sprintf("The policy is larger than %d bytes: split it into several policies", MaxIdentityPolicy))
	}
	for rest := p.text; len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		if r == utf8.RuneError && size == 1 {
			return p.problem(rest, "The policy is not in UTF-8: save the file with that encoding")
		}
		rest = rest[size:]
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(p.text, new(json.RawMessage))); ok {
		return p.problem(p.text[max(0, syntax.Offset-1):], "The policy is not valid JSON: "+syntax.Error())
	}
	return nil
}

// warnIfUnsupported reports whether an action is well-formed but matches no supported action. If so, it adds a warning.
func (p *parser) warnIfUnsupported(action string) bool {
	name := strings.ToLower(cmp.Or(actionAliases[strings.ToLower(action)], action))
	if !anyAction.MatchString(name) || slices.ContainsFunc(foldedActions, glob(name).match) {
		return false
	}
	p.warn(p.listed[action], "the action %.100q is not supported, so it grants nothing, and a later release will not activate it", action)
	return true
}

// areAdminActions reports whether all the actions belong to MinIO's admin API, whose statements have no Resource.
func areAdminActions(actions []string) bool {
	return !slices.ContainsFunc(actions, func(action string) bool { return !strings.HasPrefix(strings.ToLower(action), "admin:") })
}

// unknownIdentityAction returns the error for an action that S3 lacks, or nil if the statement is safe anyway.
func unknownIdentityAction(s *statement, action string) error {
	name := strings.ToLower(action)
	switch {
	case !anyAction.MatchString(name):
		return malformed("The action %.100q is malformed: write an action such as s3:GetObject", action)
	case s.notAction && !strings.HasPrefix(name, "s3:"): // Excluding an action of another service has no effect.
		return nil
	case name == "admin:createuser": // MinIO's "readonly" policy has this Deny. Foci honors it, because a client with any Deny statement loses the admin right.
		return nil
	case s.notAction:
		return malformed("The action %.100q in NotAction is not known: remove it or correct its name", action)
	}
	return malformed("The action %.100q is not known, so a Deny of it cannot be enforced: remove it or correct its name", action)
}

// ClaimPrefix starts the variables and condition keys that stand for a claim of an OpenID token.
const ClaimPrefix = "jwt:"

func isClaim(key string) bool {
	return len(key) > len(ClaimPrefix) && strings.HasPrefix(key, ClaimPrefix)
}

// namesClient reports whether a key has the same value in all requests of a client.
func namesClient(key string) bool { return key == "aws:username" || key == UserID || isClaim(key) }

// isSegment reports whether a value can be the name of one folder. If the value were empty or contained a slash, a
// pattern could match another user's folder.
func isSegment(value string) bool { return value != "" && !strings.Contains(value, "/") }

// variablesIn returns the variables in a valid value of a condition.
func variablesIn(text string, mode variableMode) []token {
	p, _ := compile(text, false, mode) // The operator has reported a malformed variable.
	return slices.DeleteFunc(p, func(t token) bool { return t.kind != variable })
}

// lacksValue reports whether a condition of an identity policy needs a claim or a variable that has no usable value.
// Only the operator Null can test for a missing claim.
func (c *condition) lacksValue(r *Request) bool {
	if isClaim(c.key) && !c.null {
		if value, _ := r.lookup(c.key); !isSegment(value) {
			return true
		}
	}
	return slices.ContainsFunc(c.variables, func(t token) bool {
		_, ok := t.value(r)
		return !ok
	})
}

// withWildcards returns a pattern that matches whatever p could match with any values of its variables.
func (p pattern) withWildcards() pattern {
	p = slices.Clone(p)
	for i := range p {
		if p[i].kind == variable {
			p[i] = token{kind: anyText}
		}
	}
	return p
}

// ClaimsExcept is like [Policy.Claims], but omits the given names in any letter case.
func (p *Policy) ClaimsExcept(names []string) []string {
	return slices.DeleteFunc(p.Claims(), func(claim string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(claim, name) })
	})
}

// Claims returns the sorted names of the claims that the policy uses, in lower case.
func (p *Policy) Claims() (names []string) {
	add := func(key string) {
		if isClaim(key) {
			names = append(names, strings.TrimPrefix(key, ClaimPrefix))
		}
	}
	for _, s := range p.statements {
		tokens := slices.Concat(s.resources...)
		for _, c := range s.conditions {
			add(c.key)
			tokens = append(tokens, c.variables...)
		}
		for _, t := range tokens {
			add(t.key)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
