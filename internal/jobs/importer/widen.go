package importer

import (
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/iam"
)

// denyAll returns a statement that denies every request for the bucket.
func (c *conversion) denyAll() statement {
	return statement{Effect: "Deny", Principal: principalsOf("*"), Action: list{"s3:*"}, Resource: list{c.arn(), c.arn() + "/*"}}
}

func (c *conversion) arn() string { return "arn:aws:s3:::" + c.to }

// widen returns a Deny that Foci can enforce, and that matches each request that the given Deny could match. It reports
// false if the given Deny can match no request to Foci.
//
// It starts with a Deny of everything, and narrows that Deny with each part of the original that Foci accepts.
func (c *conversion) widen(s *statement) (w statement, matters bool) {
	w = c.denyAll()
	accepts := func(change func(*statement)) bool {
		trial := w
		change(&trial)
		_, err := c.parse(trial.encode())
		return err == nil
	}
	accepted := func(items list, set func(*statement, string)) list {
		return slices.DeleteFunc(slices.Clone(items), func(item string) bool { return !accepts(func(t *statement) { set(t, item) }) })
	}
	if accepts(func(t *statement) { t.Sid = s.Sid }) {
		w.Sid = s.Sid
	}

	setPrincipal := func(t *statement, name string) { t.Principal = principalsOf(name) }
	if exempt := accepted(s.NotPrincipal[users], setPrincipal); len(exempt) > 0 && len(s.Principal) == 0 {
		w.Principal, w.NotPrincipal = nil, principalsOf(exempt...)
	} else if named := accepted(s.Principal[users], setPrincipal); len(s.Principal) > 0 && c.namesAll(s.Principal, named) {
		if len(named) == 0 {
			return w, false
		}
		w.Principal = principalsOf(named...)
	}

	setResource := func(t *statement, arn string) { t.Resource = list{arn} }
	if exempt := accepted(s.NotResource, setResource); len(exempt) > 0 && len(s.Resource) == 0 {
		w.Resource, w.NotResource = nil, exempt
	} else if len(s.Resource) > 0 {
		w.Resource = c.widenResources(s.Resource, accepted(s.Resource, setResource))
	}

	if exempt := accepted(s.NotAction, func(t *statement, action string) { t.Action, t.NotAction = nil, list{action} }); len(exempt) > 0 && len(s.Action) == 0 {
		w.Action, w.NotAction = nil, exempt
	} else if len(s.Action) > 0 {
		setAction := func(t *statement, action string) { t.Action = list{action} }
		known := accepted(s.Action, setAction)
		w.Action = append(known, accepted(actionsMatching(s.Action, known), setAction)...)
		if len(w.Action) == 0 {
			return w, false
		}
	}

	for operator, keys := range s.Condition {
		for key, values := range keys {
			if accepts(func(t *statement) { t.Condition = map[string]map[string]json.RawMessage{operator: {key: values}} }) {
				w.addCondition(operator, key, values)
			}
		}
	}
	if !accepts(func(*statement) {}) {
		return c.denyAll(), true
	}
	return w, true
}

// namesAll reports whether the known principals are the only principals of a Deny that can send requests to Foci. Services,
// federated identities and other accounts cannot.
func (c *conversion) namesAll(p principals, known list) bool {
	for kind, names := range p {
		mayBeLocal := func(name string) bool {
			return kind != users || name == "*" || !slices.Contains(known, name) && c.owner(name) != otherOwner
		}
		if kind != "Service" && kind != "Federated" && slices.ContainsFunc(names, mayBeLocal) {
			return false
		}
	}
	return true
}

// widenResources replaces each resource that is not among the known resources with the text before its first variable,
// or else with the whole bucket.
func (c *conversion) widenResources(all, known list) (wide list) {
	for _, arn := range all {
		fixed, _, _ := strings.Cut(arn, "${")
		switch {
		case slices.Contains(known, arn):
			wide = append(wide, arn)
		case strings.HasPrefix(fixed, c.arn()+"/"):
			wide = append(wide, fixed+"*")
		default:
			return c.denyAll().Resource
		}
	}
	return wide
}

// actionsMatching returns the actions of Foci that match one of the patterns that are not among the known patterns.
func actionsMatching(patterns, known list) list {
	return slices.DeleteFunc(iam.SupportedActions(), func(action string) bool {
		return !slices.ContainsFunc(patterns, func(pattern string) bool {
			matches, _ := path.Match(strings.ToLower(pattern), strings.ToLower(action)) // A malformed pattern matches no action.
			return matches && !slices.Contains(known, pattern)
		})
	})
}

func (s *statement) addCondition(operator, key string, values json.RawMessage) {
	if s.Condition == nil {
		s.Condition = map[string]map[string]json.RawMessage{}
	}
	if s.Condition[operator] == nil {
		s.Condition[operator] = map[string]json.RawMessage{}
	}
	s.Condition[operator][key] = values
}
