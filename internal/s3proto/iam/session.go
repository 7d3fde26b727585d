package iam

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// The size limits of session policies, in bytes. White space between JSON elements does not count.
const (
	MaxSessionPolicy   = 2048 // MaxSessionPolicy limits one policy, as in AWS.
	MaxSessionPolicies = 4096 // MaxSessionPolicies limits the encoded policies of one session.
)

// SessionPolicies holds the policies of a session: its own policy, and the policies of its parent sessions. Each policy
// must allow a request, and the request must also pass the usual access checks.
type SessionPolicies []*Policy

// AddSessionPolicy validates a session policy and appends it to the encoded policies of a session, which may be empty.
// The encoding has one line of JSON for each policy. AddSessionPolicy does not modify the encoded argument.
func AddSessionPolicy(encoded, text []byte) ([]byte, error) {
	var line bytes.Buffer
	if err := json.Compact(&line, TrimPolicy(text)); err != nil {
		return nil, s3err.MalformedSessionPolicy.With("The session policy is not valid JSON: %v.", err)
	}
	if line.Len() > MaxSessionPolicy {
		return nil, s3err.SessionPolicyTooLarge.With("The session policy has %d bytes without white space, and the limit is %d. Shorten it, for example with wildcards.", line.Len(), MaxSessionPolicy)
	}
	if _, err := parseSessionPolicy(line.Bytes()); err != nil {
		return nil, err
	}
	all := line.Bytes()
	if len(encoded) > 0 {
		all = slices.Concat(encoded, []byte("\n"), all)
	}
	if len(all) > MaxSessionPolicies {
		return nil, s3err.SessionPolicyTooLarge.With("Together with the policies of the calling session, the session policy has %d bytes, and the limit is %d. "+
			"Shorten it, or call AssumeRole with the original credentials.", len(all), MaxSessionPolicies)
	}
	return all, nil
}

// ParseSessionPolicies parses the result of [AddSessionPolicy]. It fails if a policy has an element that this
// release cannot enforce.
func ParseSessionPolicies(encoded []byte) (all SessionPolicies, err error) {
	for line := range bytes.Lines(encoded) {
		p, err := parseSessionPolicy(line)
		if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

func parseSessionPolicy(text []byte) (*Policy, error) {
	p := parser{session: true}
	policy := p.policy(text)
	if p.err == nil {
		return policy, nil
	}
	return nil, s3err.MalformedSessionPolicy.With("The session policy is not valid. %s", withDetails(p.err))
}

// withDetails returns the message and the details of a parser's error, for callers that cannot send details separately.
func withDetails(err error) string {
	f := s3err.Of(err)
	why := f.Msg
	for _, d := range f.Details {
		why += `: "` + d.Value + `"`
	}
	return why
}

// Decide returns Denied if any policy denies the request, and Allowed if every policy allows it.
func (all SessionPolicies) Decide(r *Request) Decision {
	d := Allowed
	for _, p := range all {
		switch p.Decide(r) {
		case Denied:
			return Denied
		case NoMatch:
			d = NoMatch
		case Allowed:
		}
	}
	return d
}

// anyAction matches a well-formed action of any AWS service, in lower case.
var anyAction = regexp.MustCompile(`^[a-z0-9-]+:[a-z0-9*?]+$`)

// isUnknownAction reports whether an action is well-formed, but names no operation of Foci. Data catalogs and other
// programs allow such actions in their session policies, for example those of KMS. Foci has nothing to grant for them.
func (p *parser) isUnknownAction(action string) bool {
	if p.identity {
		return p.warnIfUnsupported(action)
	}
	name := strings.ToLower(action)
	return anyAction.MatchString(name) && actionAliases[name] == "" && p.checkAction(action, nil) != nil
}

// isForeignResource reports whether a resource is the ARN of a service other than S3.
func isForeignResource(resource string) bool {
	fields := strings.SplitN(resource, ":", 6)
	return len(fields) == 6 && fields[0] == "arn" && fields[2] != "s3" && !strings.ContainsAny(fields[2], "*?")
}

// dropUnknown removes the unknown actions and the foreign resources from an Allow of a session or identity policy. It reports
// false if the statement then grants nothing. The lists of NotAction and NotResource stay complete, because a
// misspelled exception would grant more than its author meant.
func (p *parser) dropUnknown(s *statement, actions, resources []string) (_, _ []string, grants bool) {
	if !s.notAction && len(actions) > 0 {
		actions = slices.DeleteFunc(actions, p.isUnknownAction)
		if len(actions) == 0 {
			return nil, nil, false
		}
	}
	if !s.notResource && len(resources) > 0 {
		resources = slices.DeleteFunc(resources, func(resource string) bool {
			foreign := isForeignResource(resource)
			if foreign {
				p.warn(p.listed[resource], "the resource %.200q does not belong to S3, so it grants nothing", resource)
			}
			return foreign
		})
		if len(resources) == 0 {
			return nil, nil, false
		}
	}
	return actions, resources, true
}
