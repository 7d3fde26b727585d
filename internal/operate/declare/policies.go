package declare

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// policy is an identity policy.
type policy struct {
	Document document `yaml:"document"`
}

// policies implements kind.
type policies struct{}

func isBuiltIn(name string) bool {
	_, builtIn := iam.BuiltIn(name)
	return builtIn
}

// storedPolicy returns a stored policy in the form that is printed. JSON permits tabs only as white space, and YAML
// would escape them.
func storedPolicy(text []byte) document {
	clean := strings.TrimSpace(string(iam.CleanText(text)))
	if spaced := strings.ReplaceAll(clean, "\t", "  "); len(spaced) <= iam.MaxPolicy {
		clean = spaced
	}
	return document(clean)
}

// declaredPolicy returns the old policy if the declared policy differs from it only in white space.
func declaredPolicy(old, next document) document {
	if compact([]byte(old)) == compact([]byte(next)) {
		return old
	}
	return document(strings.TrimRight(string(next), " \t\r\n"))
}

func (policies) read(ctx context.Context, c *cluster, s selection) (map[string]policy, error) {
	return readRecords(ctx, c, s, reserved.IdentityPolicies, account.CheckPolicyName, func(name string) (policy, error) {
		if isBuiltIn(name) && c.direct != nil {
			_, err := account.CheckPolicy(name, nil)
			return policy{}, &FieldError{Err: err}
		}
		if isBuiltIn(name) {
			return policy{}, foci.Errorf(foci.NotFound, "a built-in policy is not a resource")
		}
		p, err := account.Policies{Session: c.session}.Get(ctx, name)
		if err != nil {
			return policy{}, err
		}
		if p.Damaged {
			c.note("policy %s is damaged, so its document is empty", name)
		}
		return policy{storedPolicy([]byte(p.Text))}, nil
	})
}

func (policies) blank() policy { return policy{} }

func (policies) normalize(e *entry, old policy, next *policy) {
	if !e.file.isDirect { // A direct request stores the text as it is written.
		next.Document = declaredPolicy(old.Document, next.Document)
	}
}

func (policies) references(string, policy) []reference { return nil }

func (policies) plan(ctx context.Context, p *Plan, e *entry, old, next policy) error {
	if !e.changed() && !p.options.Direct {
		return nil
	}
	if next.Document == "" {
		return e.refuse("document", "a policy needs a document")
	}
	warnings, err := account.CheckPolicy(e.name, []byte(next.Document))
	if problem, ok := errors.AsType[iam.Problem](err); ok {
		return p.failInDocument(e, "document", problem)
	}
	if err != nil {
		return e.fail("", err)
	}
	p.review(e, "document", warnings)
	p.warnAboutClaims(ctx, e, next.Document)
	store := account.Policies{Session: p.session}
	if e.isNew() {
		first := next.Document
		if p.old.isAttached(e.name) { // A missing policy denies everything to its holders, and that denial must last until the widening phase.
			first = denyEverything
		}
		p.add(preparing, e, func(ctx context.Context) error {
			_, err := store.Add(ctx, e.name, []byte(first))
			return err
		})
		old.Document = first
	}
	meet := old.Document
	if old.Document != "" && old.Document != denyEverything {
		meet = meetOfDocuments(old.Document, next.Document, allowNothing, denyEverything, iam.MaxIdentityPolicy)
	}
	changeAccess(p, e, e.id.String(), old.Document, meet, next.Document, func(ctx context.Context, s *client.Session, _, to document) error {
		_, err := account.Policies{Session: s}.Set(ctx, e.name, []byte(to))
		return err
	})
	return nil
}

func (policies) remove(p *Plan, name string) (phase, action) {
	return concluding, func(ctx context.Context) error { return account.Policies{Session: p.session}.Remove(ctx, name) }
}

// isAttached reports whether a user, a user group or a role has the named policy.
func (s *state) isAttached(name string) bool {
	for _, u := range s.Users {
		if slices.Contains(u.Policies, name) {
			return true
		}
	}
	for _, g := range s.UserGroups {
		if slices.Contains(g.Policies, name) {
			return true
		}
	}
	for _, r := range s.Roles {
		if slices.Contains(r.Policies, name) {
			return true
		}
	}
	return false
}

// checkKeyPolicies fails if a named key has a policy that would be pruned.
func (p *Plan) checkKeyPolicies(ctx context.Context) error {
	if !slices.ContainsFunc(p.entries, func(e *entry) bool { return e.noun == aPolicy && e.Action == Remove }) {
		return nil
	}
	keys, err := account.Users{Session: p.session}.AllKeys(ctx)
	for _, k := range keys {
		if _, isResource := p.old.AccessKeys[k.AccessKey]; isResource { // The references cover the key.
			continue
		}
		if owner := p.byID[id{aUser, k.User}]; owner != nil && owner.Action == Remove {
			continue
		}
		for _, name := range k.Policies {
			if e := p.byID[id{aPolicy, name}]; e != nil && e.Action == Remove {
				return e.refuseRemoval(fmt.Sprintf("key %s of %s has it", k.Name, k.User), "the policy", "remove the key")
			}
		}
	}
	return err
}

// review records the warnings about the valid policy in a setting.
func (p *Plan) review(e *entry, setting string, warnings []iam.Problem) {
	for _, w := range warnings {
		if e.file.isRequest {
			e.warn("%s: %v", setting, w)
		} else {
			e.warn("%v", p.failInDocument(e, setting, w))
		}
	}
}

func (p *Plan) warnAboutClaims(ctx context.Context, e *entry, text document) {
	parsed, known := iam.LoadIdentityPolicy([]byte(text), nil), p.next.Providers
	if p.options.Direct && len(parsed.Claims()) > 0 {
		var err error
		if known, err = (providers{}).read(ctx, p.cluster, selection{}); err != nil {
			e.warn("the claims were not checked: %v", err)
			return
		}
	}
	var named []string
	for _, provider := range known {
		named = append(named, provider.PolicyClaims...)
	}
	for _, claim := range parsed.ClaimsExcept(named) {
		e.warn("no provider names the claim %q as a policy claim, so an Allow that uses the claim never matches, and a Deny that uses it always matches", claim)
	}
}

// failInDocument is like [entry.fail] for a position within a policy.
func (p *Plan) failInDocument(e *entry, setting string, problem iam.Problem) error {
	n := child(e.node, setting)
	lines := strings.Split(n.Value, "\n")
	inFile := n.Line + problem.Line
	if n.Style&yaml.LiteralStyle == 0 || problem.Line > len(lines) || inFile > len(e.file.lines) {
		return e.refuse(setting, "within the policy, %w", problem)
	}
	indent := len(e.file.lines[inFile-1]) - len(lines[problem.Line-1])
	return e.file.at(&yaml.Node{Line: inFile, Column: indent + problem.Column}, invalid("%v: %s", e.id, problem.Msg))
}
