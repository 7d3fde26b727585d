package account

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/table"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	// MaxUserPolicies limits the policies of one user or user group. Some installations have one policy for each bucket.
	MaxUserPolicies = 1000
	// MaxAttached limits the policies of one role or key. A session token names the policies of its roles, and one record
	// names the policies of all keys of an owner.
	MaxAttached = 20
)

// Policy is a named identity policy.
type Policy struct {
	Name    string
	Text    string // Text has no byte order mark and no CRLF.
	BuiltIn bool
	// Damaged reports whether the record cannot be read. Text is then empty, and the policy denies everything.
	Damaged bool
	Version foci.Version // Version is the version of the record that was read. It is zero for a built-in policy.
	Import  Import

	actions []string
}

// Compile returns the policy in the form that can be evaluated, or nil if the policy is damaged.
func (p *Policy) Compile() *iam.Policy {
	if p.Damaged {
		return nil
	}
	return iam.LoadIdentityPolicy([]byte(p.Text), p.actions)
}

// policyRecord is the stored form of a policy.
type policyRecord struct {
	Text string `json:"text"`
	// Actions lists the actions that were supported when the policy was stored. The policy never allows another action.
	Actions []string `json:"actions"`
	Import  Import   `json:"import,omitzero"`
}

func (r *policyRecord) setText(text []byte) {
	r.Text, r.Actions = string(iam.CleanText(text)), iam.SupportedActions()
}

// Policies reads and changes the identity policies of a cluster. It caches nothing, and is safe for concurrent use.
type Policies struct {
	// Session must belong to a node or to an administrator.
	Session *client.Session
}

func (s Policies) table() table.Table[policyRecord] {
	return table.New[policyRecord](s.Session, reserved.Bucket, reserved.IdentityPolicies)
}

// CheckPolicyName fails with Invalid unless name can be the name of a policy.
func CheckPolicyName(name string) error { return checkShortName("policy", name, auth.MaxName) }

func policyError(name string, kind foci.Kind, msg, fix string, commands ...string) error {
	return &foci.Error{Kind: kind, Where: "policy " + name, Msg: msg, Fix: fix, Command: strings.Join(commands, " or ")}
}

func errNoPolicy(name string) error {
	return policyError(name, foci.NotFound, "there is no such policy", "list the policies", "foci policy ls")
}

// checkChangeable fails with Invalid unless name can be the name of a stored policy.
func checkChangeable(name string) error {
	if _, builtIn := iam.BuiltIn(name); builtIn {
		return policyError(name, foci.Invalid, "a built-in policy cannot be changed or removed", "copy it with foci policy show, and add the copy under another name")
	}
	return CheckPolicyName(name)
}

// CheckPolicy validates a policy without storing it, and returns its warnings. It fails with Invalid. An error in the text
// wraps an [iam.Problem].
func CheckPolicy(name string, text []byte) ([]iam.Problem, error) {
	if err := checkChangeable(name); err != nil {
		return nil, err
	}
	_, warnings, err := iam.ParseIdentityPolicy(text)
	if err != nil {
		return nil, foci.Errorf(foci.Invalid, "policy %s: %w", name, err)
	}
	return warnings, nil
}

// Get returns a stored or built-in policy. It fails with NotFound if the policy does not exist.
func (s Policies) Get(ctx context.Context, name string) (*Policy, error) {
	if text, ok := iam.BuiltIn(name); ok {
		return &Policy{Name: name, Text: text, BuiltIn: true, actions: iam.SupportedActions()}, nil
	}
	if err := CheckPolicyName(name); err != nil {
		return nil, err
	}
	record, version, err := s.table().Get(ctx, name)
	switch {
	case foci.KindOf(err) == foci.Corrupt:
		return &Policy{Name: name, Damaged: true, Version: version}, nil
	case err != nil:
		return nil, err
	case version.IsZero():
		return nil, errNoPolicy(name)
	}
	return &Policy{Name: name, Text: record.Text, Version: version, Import: record.Import, actions: record.Actions}, nil
}

// All returns the built-in policies and then the stored policies, each in the order of their names.
func (s Policies) All(ctx context.Context) (all []*Policy, err error) {
	for _, name := range iam.BuiltInNames() {
		p, _ := s.Get(ctx, name) // A built-in policy needs no request.
		all = append(all, p)
	}
	stored, err := table.Collect(ctx, s.table(), s.Get)
	return append(all, stored...), err
}

// Add stores a new policy, and returns its warnings. It fails with PreconditionFailed if the name is taken.
func (s Policies) Add(ctx context.Context, name string, text []byte) ([]iam.Problem, error) {
	if !iam.LoadIdentityPolicy(text, nil).HasDeny() {
		s.Session = peer.With(s.Session, peer.Options{Ordinary: true})
	}
	return s.store(ctx, name, text, false)
}

// Set replaces the text of a policy, and returns its warnings. It fails with NotFound if the policy does not exist.
func (s Policies) Set(ctx context.Context, name string, text []byte) ([]iam.Problem, error) {
	return s.store(ctx, name, text, true)
}

func (s Policies) store(ctx context.Context, name string, text []byte, replace bool) ([]iam.Problem, error) {
	warnings, err := CheckPolicy(name, text)
	if err != nil {
		return nil, err
	}
	records := s.table()
	records.IgnoreDamage = true
	return warnings, records.Update(ctx, name, func(record *policyRecord, version foci.Version) (table.Action, error) {
		switch {
		case replace && version.IsZero():
			return table.Keep, errNoPolicy(name)
		case !replace && !version.IsZero():
			return table.Keep, policyError(name, foci.PreconditionFailed, "the policy already exists", "change it", "foci policy set")
		}
		record.setText(text)
		record.Import.noteChange()
		return table.Put, nil
	})
}

// Remove deletes a policy. It fails with NotFound if the policy does not exist, and with PreconditionFailed if the policy
// is attached.
func (s Policies) Remove(ctx context.Context, name string) error {
	if err := checkChangeable(name); err != nil {
		return err
	}
	p, err := s.Get(ctx, name)
	if err != nil {
		return err
	}
	holders, err := s.Holders(ctx)
	if err != nil {
		return err
	}
	if len(holders[name]) > 0 {
		return policyError(name, foci.PreconditionFailed, "the policy is attached to "+foci.Clip(strings.Join(holders[name], ", ")),
			"detach it with foci policy detach, and remove such keys with foci access-key rm")
	}
	if err := p.Import.noteRemoval(ctx, s.Session, reserved.IdentityPolicies+name); err != nil {
		return err
	}
	return s.table().Delete(ctx, name)
}

// Holders maps the name of each attached policy to its holders, such as "user ann", "user group sales", "role staff" or
// "key app of ann".
func (s Policies) Holders(ctx context.Context) (map[string][]string, error) {
	return s.HoldersWith(ctx, nil)
}

// HoldersWith is like [Policies.Holders], and reads only the users that have changed since the last call with the same cache.
func (s Policies) HoldersWith(ctx context.Context, cache *UserCache) (map[string][]string, error) {
	holders, users := map[string][]string{}, Users{Session: s.Session}
	add := func(holder string, policies []string) {
		for _, name := range policies {
			holders[name] = append(holders[name], holder)
		}
	}
	for user, err := range users.after(ctx, "", cache) {
		if err != nil {
			return nil, err
		}
		add("user "+user.Name, user.Policies)
	}
	groups, err := UserGroups(s).All(ctx)
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		add(g.holder(), g.Policies)
	}
	roles, err := Roles(s).All(ctx)
	if err != nil {
		return nil, err
	}
	for _, role := range roles {
		add("role "+role.Name, role.Policies)
	}
	keys, err := users.AllKeys(ctx)
	for _, k := range keys {
		add("key "+k.Name+" of "+k.User, k.Policies)
	}
	return holders, err
}

// checkAttached validates the new list of policies for a role or a key, and returns them sorted. The
// policies that are already attached need not exist, so that a missing policy does not prevent other changes.
func (s Policies) checkAttached(ctx context.Context, names, attached []string) ([]string, error) {
	return s.checkAtMost(ctx, MaxAttached, names, attached)
}

// checkAtMost is like [Policies.checkAttached] with another limit.
func (s Policies) checkAtMost(ctx context.Context, limit int, names, attached []string) ([]string, error) {
	tooMany := &foci.Error{Kind: foci.Invalid, Msg: fmt.Sprintf("at most %d policies can be attached", limit), Fix: "combine some of the policies"}
	return checkReferences(ctx, names, attached, limit, tooMany, s.Get)
}

// checkReferences sorts a new list of names, and checks that get finds each name that the old list lacks.
func checkReferences[T any](ctx context.Context, names, old []string, limit int, tooMany error, get func(context.Context, string) (T, error)) ([]string, error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > limit {
		return nil, tooMany
	}
	for _, name := range names {
		if slices.Contains(old, name) {
			continue
		}
		if _, err := get(ctx, name); err != nil {
			return nil, err
		}
	}
	return names, nil
}
