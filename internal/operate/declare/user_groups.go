package declare

import (
	"context"
	"slices"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// userGroup gives policies to the users that name it.
type userGroup struct {
	Policies []string `yaml:"policies"`
	Disabled bool     `yaml:"disabled"`

	damaged bool // damaged reports that the record is unreadable, and denies everything until it gets new policies.
}

// userGroups implements kind.
type userGroups struct{}

func (userGroups) read(ctx context.Context, c *cluster, s selection) (map[string]userGroup, error) {
	return readRecords(ctx, c, s, reserved.UserGroups, account.CheckUserGroupName, func(name string) (userGroup, error) {
		g, err := account.UserGroups{Session: c.session}.Get(ctx, name)
		if err != nil {
			return userGroup{}, err
		}
		if g.Damaged {
			c.note("user group %s is damaged, so its policies are unknown", name)
		}
		return userGroup{g.Policies, g.Disabled, g.Damaged}, nil
	})
}

func (userGroups) blank() userGroup { return userGroup{} }

func (userGroups) normalize(_ *entry, _ userGroup, next *userGroup) {
	next.Policies = sorted(next.Policies)
}

func (userGroups) references(_ string, g userGroup) []reference {
	return referencesTo(aPolicy, "policies", g.Policies...)
}

func (userGroups) plan(_ context.Context, p *Plan, e *entry, old, next userGroup) error {
	if old.damaged && p.options.Direct && e.has("policies") {
		old.Policies = []string{barrier} // Like the barrier, the record denies everything, so even an empty list is a change.
	} else if !e.changed() {
		return nil
	}
	if err := e.fail("", account.CheckUserGroupName(e.name)); err != nil {
		return err
	}
	if err := e.checkAttached(next.Policies); err != nil {
		return err
	}
	if old.Disabled && !next.Disabled {
		e.risk("the disabled user group is enabled, so its members get its access again")
	}
	if e.isNew() {
		old = next
		if p.mayHaveMembers(e.name) { // A missing user group denies everything to its members, and that denial must last until the widening phase.
			old.Policies = []string{barrier}
		}
		p.add(preparing, e, func(ctx context.Context) error {
			if err := p.prepareBarrier(ctx, old.Policies); err != nil {
				return err
			}
			return account.UserGroups{Session: p.session}.Add(ctx, account.UserGroup{Name: e.name, Policies: old.Policies, Disabled: old.Disabled})
		})
	}
	meet := userGroup{Policies: old.Policies, Disabled: old.Disabled || next.Disabled}
	if !slices.Contains(old.Policies, barrier) {
		meet.Policies = p.meetOfAtMost(account.MaxUserPolicies, old.Policies, next.Policies)
	}
	changeAccess(p, e, e.id.String(), old, meet, next, func(ctx context.Context, s *client.Session, from, to userGroup) error {
		if err := p.prepareBarrier(ctx, to.Policies); err != nil {
			return err
		}
		return account.UserGroups{Session: s}.Change(ctx, e.name, func(g *account.UserGroup) error {
			changed := withChanges(userGroup{Policies: g.Policies, Disabled: g.Disabled}, from, to)
			g.Policies, g.Disabled = changed.Policies, changed.Disabled
			return nil
		})
	})
	return nil
}

// remove runs after the members have left, and before the user group's policies are removed.
func (userGroups) remove(p *Plan, name string) (phase, action) {
	return starting, func(ctx context.Context) error { return account.UserGroups{Session: p.session}.Remove(ctx, name) }
}

// mayHaveMembers reports whether a present user names a user group.
func (p *Plan) mayHaveMembers(name string) bool {
	for _, u := range p.old.Users {
		if slices.Contains(u.Groups, name) {
			return true
		}
	}
	return false
}

// meetOfMemberships returns a list of user groups that grants no more than either list. It reports false if there is no such list.
func (p *Plan) meetOfMemberships(old, next []string) ([]string, bool) {
	return meetOfLists(old, next, account.MaxUserGroups, func(name string) (texts iam.Attachments) {
		before, existed := p.old.UserGroups[name]
		if !existed && slices.Contains(old, name) {
			texts = iam.Attachments{{}} // A missing user group denies everything.
		}
		for _, policy := range slices.Concat(before.Policies, p.next.UserGroups[name].Policies) {
			texts = append(texts, p.versionsOf(policy, slices.Contains(before.Policies, policy))...)
		}
		return texts
	})
}

// policiesOf returns the policies of a user, including those of the user's user groups.
func (s *state) policiesOf(u user) iam.Attachments {
	all := s.compiled(u.Policies...)
	for _, name := range u.Groups {
		g, exists := s.UserGroups[name]
		if !exists {
			all = append(all, iam.Attached{}) // A missing user group denies everything.
		}
		for _, a := range s.compiled(g.Policies...) {
			a.DenyOnly = g.Disabled
			all = append(all, a)
		}
	}
	return all
}
