package identities

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/foci-store/foci/internal/identity/account"
)

// policy is a policy that the run has tried to store. It comes from the source, or the import has added it.
type policy struct {
	*translation
	identity string
	name     string // name is the name in Foci. It is empty if the policy was removed in Foci.
	// isOutdated reports whether Foci lacks the present text, because somebody has changed or removed the policy in Foci.
	isOutdated bool
}

// cannedPolicies lists the policies that every MinIO server has. They are imported only if they are attached.
var cannedPolicies = []string{"consoleAdmin", "diagnostics", "readonly", "readwrite", "writeonly"}

func (r *run) importPolicies(ctx context.Context) error {
	attached := map[string]bool{}
	for _, all := range [...]map[string]attachment{r.export.userPolicies, r.export.groupPolicies, r.export.externalPolicies} {
		for _, a := range all {
			for _, name := range a.names() {
				attached[name] = true
			}
		}
	}
	store := account.Policies{Session: r.session}
	for _, name := range sortedNames(r.export.policies) {
		if slices.Contains(cannedPolicies, name) && !attached[name] {
			continue
		}
		p := &policy{translation: translate(r.export.policies[name], false, nil), identity: "policy " + name}
		var have account.Import
		var err error
		p.name, have, err = r.place(ctx, "policy", name, account.CheckPolicyName(name) == nil, store.Imported)
		if err := r.storePolicy(ctx, p, have, err); err != nil {
			return err
		}
		r.policies[name] = p
	}
	return nil
}

// storePolicy stores a policy, given the result of looking up its provenance.
func (r *run) storePolicy(ctx context.Context, p *policy, have account.Import, lookup error) error {
	want := r.provenance("", string(p.text))
	if isSettled(lookup) {
		p.isOutdated = have.State != want.State
		if errors.Is(lookup, account.ErrRemovedName) {
			p.name = ""
		}
		r.reportf(Kept, p.identity, "the policy %s", settledText(lookup))
		return nil
	}
	if lookup != nil {
		return lookup
	}
	return r.store(p.identity, have, want, func() error {
		return account.Policies{Session: r.session}.Import(ctx, p.name, p.text, want)
	})
}

// addPolicy stores a policy that has no name at the source.
func (r *run) addPolicy(ctx context.Context, identity, name string, t *translation) (*policy, error) {
	p := &policy{translation: t, identity: identity, name: name}
	have, err := account.Policies{Session: r.session}.Imported(ctx, name, r.Source)
	return p, r.storePolicy(ctx, p, have, err)
}

// grant is the set of policies of a user or a user group.
type grant struct {
	policies []*policy
	risks    []risk
}

func (g *grant) add(p *policy) {
	g.policies = append(g.policies, p)
	var problem string
	switch hasDeny := p.compiled.HasDeny(); {
	case p.isOutdated && p.name != "":
		problem = p.identity + " was changed in both stores, and may allow requests that MinIO refuses"
	case p.lostDeny, p.isOutdated && hasDeny:
		problem = "a Deny of " + p.identity + " cannot be carried over"
	case !hasDeny:
		return
	}
	g.risks = append(g.risks, newRisk(problem, p.identity, p.text))
}

// grantOf returns the policies of an attachment. Like MinIO, it ignores the names of removed policies.
func (r *run) grantOf(a attachment) (g grant) {
	for _, name := range sortedSet(a.names()) {
		if p := r.policies[name]; p != nil {
			g.add(p)
		}
	}
	return g
}

// names returns the names to attach in Foci. If there are too many, it prefers the policies with a Deny, and adds a risk.
func (g *grant) names() []string {
	var denying, others []string
	for _, p := range g.policies {
		switch {
		case p.name == "":
		case p.compiled.HasDeny():
			denying = append(denying, p.name)
		default:
			others = append(others, p.name)
		}
	}
	all := slices.Concat(denying, others)
	if len(all) > account.MaxUserPolicies {
		g.risks = append(g.risks, newRisk(fmt.Sprintf("Foci attaches at most %d policies, and not %d", account.MaxUserPolicies, len(all)), all))
	}
	return all[:min(len(all), account.MaxUserPolicies)]
}

// group is a group of the source that the run has tried to store.
type group struct {
	grant
	name string // name is the name in Foci. It is empty if the user group was removed in Foci.
}

func (r *run) importGroups(ctx context.Context) error {
	for _, name := range sortedNames(r.export.groups) {
		if err := r.importGroup(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) importGroup(ctx context.Context, name string) error {
	store, attached := account.UserGroups{Session: r.session}, r.export.groupPolicies[name]
	identity, g := "user group "+name, &group{grant: r.grantOf(attached)}
	r.groups[name] = g
	o := &original{basis: basis{Policies: g.names()}, isDisabled: !r.export.groups[name].Status.isEnabled()}
	o.setProvenance(r.provenance("", o.Policies, o.isDisabled))
	if o.isDisabled {
		g.risks = append(g.risks, newRisk("MinIO refuses all requests of the members of the disabled "+identity, identity))
	}
	placed, have, lookup := r.place(ctx, "user group", name, account.CheckUserGroupName(name) == nil, store.Imported)
	isRemoved := errors.Is(lookup, account.ErrRemovedName)
	if slices.ContainsFunc(g.policies, func(p *policy) bool { return p.compiled.HasDeny() }) {
		var problem string
		if isRemoved {
			problem = "a Deny of " + identity + " cannot be carried over"
		}
		g.risks = append(g.risks, newRisk(problem, identity, sortedSet(attached.names())))
	}
	switch {
	case isRemoved:
		r.reportf(Kept, identity, "the user group %s", removedText)
		return nil
	case lookup != nil && !isSettled(lookup):
		return lookup
	}
	g.name = placed
	replace := func(string) error {
		return store.Import(ctx, account.UserGroup{Name: placed, Policies: o.Policies, Disabled: o.isDisabled}, o.provenance)
	}
	amend := func(change func(*account.Settings) bool) error { return store.Amend(ctx, placed, r.Source, change) }
	out, err := r.follow(identity, o, have, lookup, replace, amend)
	if err == nil && out.reason.problem != "" {
		r.reportf(Access, identity, "the user group arrives disabled, because %s; check its policies, and run foci user-group enable %s", out.reason.problem, placed)
	}
	return err
}
