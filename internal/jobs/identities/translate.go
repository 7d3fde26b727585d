package identities

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/iam"
)

// statement is a statement of a policy, in MinIO or in Foci.
type statement struct {
	Sid         string `json:",omitempty"`
	Effect      string
	Action      list       `json:",omitempty"`
	NotAction   list       `json:",omitempty"`
	Resource    list       `json:",omitempty"`
	NotResource list       `json:",omitempty"`
	Condition   conditions `json:",omitempty"`
}

func (s *statement) isDeny() bool { return s.Effect != "Allow" }

// list is a JSON array or a single value. Numbers and booleans become their text, which means the same in Foci.
type list []string

// UnmarshalJSON implements [json.Unmarshaler].
func (l *list) UnmarshalJSON(text []byte) error {
	var values []json.RawMessage
	if json.Unmarshal(text, &values) != nil {
		values = []json.RawMessage{text}
	}
	*l = make(list, len(values))
	for i, value := range values {
		if json.Unmarshal(value, &(*l)[i]) != nil {
			(*l)[i] = string(value)
		}
	}
	return nil
}

// translation is the result of translating a policy. Its fields that are sets hold Foci actions, without regard to
// resources.
type translation struct {
	text     []byte // text is a valid identity policy.
	compiled *iam.Policy
	// lostDeny reports whether a Deny could not be translated exactly. If so, the translated policy denies that
	// statement's actions everywhere.
	lostDeny    bool
	differences []difference

	statements []statement
	allows     []statement     // allows has MinIO's Allow statements.
	mayAllow   map[string]bool // mayAllow has the actions for which MinIO's policy can allow a request.
	// listsBuckets reports whether MinIO lets the policy's holders call ListBuckets.
	listsBuckets bool
}

// translate translates a policy. For the inline policy of a service account, the parent argument holds the policies of
// the account's parent.
func translate(d document, isInline bool, parent []*translation) *translation {
	t := &translation{mayAllow: map[string]bool{}}
	for i, raw := range d.Statement {
		var s statement
		decoder := json.NewDecoder(bytes.NewReader(raw))
		decoder.DisallowUnknownFields()
		err := decoder.Decode(&s)
		if err != nil {
			s = statement{Effect: s.Effect, Action: list{"s3:*"}}
		}
		w := statementWriter{translation: t, s: &s, number: i + 1, parent: parent}
		w.translate(err)
	}
	t.noteMissingObjects()
	if isInline && t.listsBuckets {
		// A key with a policy needs this action for ListBuckets. Without a condition, the key would see all buckets.
		t.statements = append(t.statements, statement{
			Sid: "ListOnlyAccessibleBuckets", Effect: "Allow", Action: list{iam.ListAllBuckets}, Resource: list{"*"},
			Condition: conditions{"Null": {"aws:CurrentTime": {"false"}}},
		})
	}
	if err := t.encode(); err != nil {
		t.lostDeny = slices.ContainsFunc(t.statements, func(s statement) bool { return s.isDeny() })
		t.omit(iam.SupportedActions(), "all statements: %v", err)
		t.statements = nil
		if t.lostDeny {
			t.statements = []statement{{Effect: "Deny", Action: list{"s3:*"}, Resource: list{"*"}}}
		}
		_ = t.encode() // This policy is valid.
	}
	return t
}

// encode sets the text from the statements.
func (t *translation) encode() (err error) {
	t.text = encodePolicy(t.statements)
	t.compiled, err = compile(t.text)
	return err
}

func compile(text []byte) (*iam.Policy, error) {
	p, _, err := iam.ParseIdentityPolicy(text)
	if problem, ok := errors.AsType[iam.Problem](err); ok {
		return nil, errors.New(problem.Msg) // The error's position refers to a text that the administrator does not see.
	}
	return p, err
}

// encodePolicy returns a policy with one statement on each line.
func encodePolicy(statements []statement) []byte {
	if len(statements) == 0 { // A policy needs a statement, and a key without a policy would have all access of its owner.
		statements = []statement{{Sid: "AllowsNothing", Effect: "Allow", Action: list{"none:None"}, Resource: list{"*"}}}
	}
	var lines []string
	for _, s := range statements {
		line, _ := json.Marshal(s) // A statement has only strings.
		lines = append(lines, string(line))
	}
	return []byte("{\"Version\":\"2012-10-17\",\"Statement\":[\n" + strings.Join(lines, ",\n") + "\n]}\n")
}

// statementWriter adds the translation of one of MinIO's statements to a policy.
type statementWriter struct {
	*translation
	s      *statement
	number int
	parent []*translation
}

// translate translates the statement. The unreadable argument is nil unless the statement could not be decoded.
func (w *statementWriter) translate(unreadable error) {
	w.noteForeignActions()
	actions := w.actions()
	if len(actions) == 0 {
		return
	}
	out, err := w.rewrite(actions)
	if err == nil {
		_, err = compile(encodePolicy(out))
	}
	switch err = cmp.Or(unreadable, err); {
	case err != nil && w.s.isDeny():
		w.lostDeny = true
		w.statements = append(w.statements, statement{Sid: w.s.Sid, Effect: "Deny", Action: actions, Resource: list{"*"}})
		w.omit(actions, "the resources and conditions of statement %d, which therefore denies its actions everywhere: %v", w.number, err)
	case err != nil:
		w.omit(actions, "statement %d: %v", w.number, err)
	default:
		w.statements = append(w.statements, out...)
		w.noteRules(out)
	}
}

// actions returns the actions of Foci to which the statement applies.
func (w *statementWriter) actions() (actions []string) {
	if !w.s.isDeny() {
		w.allows = append(w.allows, *w.s)
	}
	for _, action := range iam.SupportedActions() {
		switch {
		case w.s.isDeny():
			if denies, _ := w.s.denies(action); denies {
				actions = append(actions, action)
			}
		case w.s.mayAllow(action):
			w.mayAllow[action] = true
			actions = append(actions, action)
		}
	}
	return actions
}

// rewrite returns one statement for each set of actions that have the same resources and conditions in Foci.
func (w *statementWriter) rewrite(actions []string) (out []statement, err error) {
	r, err := w.s.resources()
	if err != nil {
		return nil, err
	}
	all, err := w.s.Condition.translate()
	if err != nil {
		return nil, err
	}
	isUniform := w.s.coversEverything() && len(w.s.NotResource) == 0 && r.common() != nil
	var inexact []string
	for _, action := range actions {
		c, exact := all.of(action)
		isUniform = isUniform && exact && reflect.DeepEqual(c, all)
		s, applies := w.on(r.of(action), c)
		if r.incomplete && isObjectACL(action) || applies && (!exact || !w.isExact(action)) {
			inexact = append(inexact, action)
			applies = applies && s.isDeny()
		}
		if applies {
			out = addAction(out, s, action)
		}
	}
	w.noteInexact(inexact)
	if isUniform {
		return []statement{{Sid: w.s.Sid, Effect: w.s.Effect, Action: list{"s3:*"}, Resource: arns(r.common()), Condition: all}}, nil
	}
	return out, nil
}

// on returns the statement with Foci's patterns and conditions, and without actions. It reports false if the result
// matches no resource.
func (w *statementWriter) on(patterns []string, c conditions) (s statement, applies bool) {
	s = statement{Sid: w.s.Sid, Effect: w.s.Effect, Condition: c}
	switch {
	case len(w.s.NotResource) == 0:
		s.Resource = arns(patterns)
		return s, len(patterns) > 0
	case len(patterns) == 0:
		s.Resource = list{"*"}
	default:
		s.NotResource = arns(patterns)
	}
	return s, !slices.ContainsFunc(patterns, matchesAnyText)
}

// isExact reports whether the statement alone determines MinIO's decision about an action of Foci. MinIO combines two
// actions for some requests, and another statement may cover the second action.
func (w *statementWriter) isExact(action string) bool {
	switch {
	case w.s.isDeny():
		_, exact := w.s.denies(action)
		return exact
	case action == getVersionAttributes:
		return w.s.covers(getVersion)
	case action == listVersions: // The parent and the inline policy must both allow listBucket, or both listVersions.
		return !slices.ContainsFunc(w.parent, func(p *translation) bool { return slices.ContainsFunc(p.allows, w.listsOtherwise) })
	}
	return true
}

// listsOtherwise reports whether another statement allows the listing of versions only through an action that w's
// statement lacks.
func (w *statementWriter) listsOtherwise(other statement) bool {
	both := func(action string) bool { return w.s.covers(action) && other.covers(action) }
	return other.mayAllow(listVersions) && !both(listBucket) && !both(listVersions)
}

// addAction adds an action to the statement that equals s in all other elements, or else appends s.
func addAction(all []statement, s statement, action string) []statement {
	for i := range all {
		if s.Action = all[i].Action; reflect.DeepEqual(all[i], s) {
			all[i].Action = append(all[i].Action, action)
			return all
		}
	}
	s.Action = list{action}
	return append(all, s)
}

// usesName reports whether the policy depends on the name of its user.
func (t *translation) usesName() bool { return bytes.Contains(t.text, []byte("aws:user")) }

// denyPolicy returns a policy that denies one action. The import adds such policies itself.
func denyPolicy(sid, action string, patterns []string) *translation {
	t := &translation{statements: []statement{{Sid: sid, Effect: "Deny", Action: list{action}, Resource: arns(patterns)}}}
	if err := t.encode(); err != nil {
		t.lostDeny = true
		t.omit(iam.SupportedActions(), "the resources of its Deny, which therefore applies everywhere: %v", err)
		t.statements[0].Resource = list{"*"}
		_ = t.encode() // This policy is valid.
	}
	return t
}
