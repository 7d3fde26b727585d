package declare

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// barrier names a policy that denies everything and exists only during a run. A policy or a user group can have both an
// Allow and a Deny. When a holder gains or loses such a policy or user group, the barrier serves as the meet (see
// phases.go).
const barrier = "foci-apply-in-progress"

const (
	denyEverything document = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"s3:*","Resource":"*"}}`
	// allowNothing is a policy that grants nothing. A policy needs a statement, so this one names a reserved bucket.
	allowNothing document = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::foci.none/none"}}`
)

// closedBucket returns a bucket policy that denies everything.
func closedBucket(name string) document {
	const start = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::`
	return document(start + name + `","arn:aws:s3:::` + name + `/*"]}}`)
}

func compact(text []byte) string {
	var out bytes.Buffer
	if json.Compact(&out, text) != nil {
		return string(text)
	}
	return out.String()
}

// statements holds the statements of a policy as compact JSON.
type statements struct {
	version        string
	allows, denies []string
}

// splitPolicy parses a valid policy. The empty document has no statements.
func splitPolicy(text document) (s statements, ok bool) {
	if text == "" {
		return s, true
	}
	var p struct {
		Version   string
		Statement json.RawMessage
	}
	if json.Unmarshal([]byte(text), &p) != nil {
		return s, false
	}
	var list []json.RawMessage
	if json.Unmarshal(p.Statement, &list) != nil {
		list = []json.RawMessage{p.Statement}
	}
	for _, raw := range list {
		var one struct{ Effect string }
		if json.Unmarshal(raw, &one) == nil && one.Effect == "Allow" {
			s.allows = append(s.allows, compact(raw))
		} else {
			s.denies = append(s.denies, compact(raw))
		}
	}
	s.version = cmp.Or(p.Version, "2008-10-17")
	return s, true
}

// meetOfDocuments returns a policy with the Allow statements that both policies have, and the Deny statements of
// either. It returns the open argument if no statement remains, and the closed argument if the statements cannot be
// combined within the size limit.
func meetOfDocuments(old, next, open, closed document, limit int) document {
	a, okOld := splitPolicy(old)
	b, okNext := splitPolicy(next)
	switch {
	case !okOld || !okNext || old != "" && next != "" && a.version != b.version: // A policy's version decides how its variables are interpreted.
		return closed
	case len(without(b.allows, a.allows))+len(without(a.denies, b.denies)) == 0:
		return next
	case len(without(a.allows, b.allows))+len(without(b.denies, a.denies)) == 0:
		return old
	}
	var list []json.RawMessage
	for _, s := range slices.Concat(common(a.allows, b.allows), a.denies, without(b.denies, a.denies)) {
		list = append(list, json.RawMessage(s))
	}
	if len(list) == 0 {
		return open
	}
	text, err := json.Marshal(map[string]any{"Version": cmp.Or(a.version, b.version), "Statement": list})
	if err != nil || len(text) > limit {
		return closed
	}
	return document(text)
}

// meetOfRights returns the rights that two valid lists of rights have in common.
func meetOfRights(old, next string) string {
	a, _ := rights.Parse(old)
	b, _ := rights.Parse(next)
	switch both := a.Intersect(b); {
	case a.Covers(b):
		return next
	case b.Covers(a):
		return old
	case len(both.Named()) <= rights.MaxBuckets:
		return both.String()
	}
	return ""
}

// compiled returns the named policies of a state. A missing policy denies everything.
func (s *state) compiled(names ...string) (all iam.Attachments) {
	for _, name := range names {
		a := iam.Attached{Name: name}
		text, builtIn := iam.BuiltIn(name)
		if !builtIn {
			text = string(s.Policies[name].Document)
		}
		if text != "" {
			a.Policy = iam.LoadIdentityPolicy([]byte(text), iam.SupportedActions())
		}
		all = append(all, a)
	}
	return all
}

// meetOfAttachments returns a list of policies for a role or a key that grants no more than either list.
func (p *Plan) meetOfAttachments(old, next []string) []string {
	return p.meetOfAtMost(account.MaxAttached, old, next)
}

// meetOfAtMost is like [Plan.meetOfAttachments] with another limit.
func (p *Plan) meetOfAtMost(limit int, old, next []string) []string {
	meet, ok := meetOfLists(old, next, limit, func(name string) iam.Attachments {
		return p.versionsOf(name, slices.Contains(old, name))
	})
	if !ok {
		return []string{barrier}
	}
	return meet
}

// versionsOf returns the old and the next text of a policy. A policy that the old state lacks is included only if it
// was attached.
func (p *Plan) versionsOf(name string, wasAttached bool) (texts iam.Attachments) {
	for _, s := range []*state{&p.old, &p.next} {
		if _, exists := s.Policies[name]; exists || s == &p.old && wasAttached || isBuiltIn(name) {
			texts = append(texts, s.compiled(name)...)
		}
	}
	return texts
}

// meetOfLists returns the meet of two lists of policies or user groups, with no more names than the limit argument
// allows. It reports false if there is no meet. The textsOf function returns every policy that a name stands for during
// the run.
func meetOfLists(old, next []string, limit int, textsOf func(name string) iam.Attachments) ([]string, bool) {
	meet := common(old, next)
	for _, name := range slices.Concat(without(old, next), without(next, old)) {
		switch texts := textsOf(name); {
		case !texts.HasDeny():
		case texts.HasAllow() || len(meet) == limit:
			return nil, false
		default:
			meet = append(meet, name)
		}
	}
	return sorted(meet), true
}

// prepareBarrier stores the barrier if it is among the given policies.
func (p *Plan) prepareBarrier(ctx context.Context, names []string) error {
	if !slices.Contains(names, barrier) || p.options.Direct {
		return nil
	}
	_, err := account.Policies{Session: p.session}.Add(ctx, barrier, []byte(denyEverything))
	return foci.Except(err, foci.PreconditionFailed)
}

// planBarrierRemoval removes the barrier that this run may create, or that an interrupted run has left.
func (p *Plan) planBarrierRemoval() {
	e := &entry{id: id{aPolicy, barrier}, Edit: Edit{Action: Remove}}
	_, left := p.old.Policies[barrier]
	if p.options.Direct || p.byID[e.id] != nil || !left && len(p.steps) == 0 {
		return
	}
	held := false
	for _, holder := range p.graph.sortedIDs() {
		if slices.ContainsFunc(p.graph[holder], func(r reference) bool { return r.to == e.id }) {
			held = true
			p.options.Notify(fmt.Sprintf("%v is denied everything, because an interrupted run has left the policy %s attached: declare its policies", holder, barrier))
		}
	}
	if held {
		return
	}
	if left {
		e.Action = Change
		e.Differences = []Difference{{"state", "left by an interrupted run", "removed"}}
		p.addEntry(e)
	}
	p.add(concluding, e, func(ctx context.Context) error {
		err := (account.Policies{Session: p.session}).Remove(ctx, barrier)
		return foci.Except(err, foci.NotFound)
	})
}
