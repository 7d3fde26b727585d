package declare

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3/throttle"
)

// role is a role that users, and people who log in through OpenID, can have.
type role struct {
	Rights         string   `yaml:"rights"`
	Policies       []string `yaml:"policies"`
	Users          []string `yaml:"users"`
	MaxDuration    duration `yaml:"max_duration"`
	MaxKeyDuration duration `yaml:"max_key_duration"`
	Limit          limit    `yaml:"limit"`
}

func roleOf(r *account.Role) role {
	return role{Rights: r.Rights, Policies: r.Policies, Users: r.Users, MaxDuration: duration(r.MaxDuration), MaxKeyDuration: duration(r.MaxKeyDuration)}
}

func (r role) copyTo(to *account.Role) {
	to.Rights, to.Policies, to.Users = r.Rights, r.Policies, r.Users
	to.MaxDuration, to.MaxKeyDuration = time.Duration(r.MaxDuration), time.Duration(r.MaxKeyDuration)
}

// keyDuration returns the longest lifetime of people's named keys.
func (r role) keyDuration() duration { return cmp.Or(r.MaxKeyDuration, r.MaxDuration) }

// roles implements kind.
type roles struct{}

func (roles) read(ctx context.Context, c *cluster, s selection) (map[string]role, error) {
	return readRecords(ctx, c, s, reserved.Roles, account.CheckRoleName, func(name string) (role, error) {
		stored, err := account.Roles{Session: c.session}.Inspect(ctx, name)
		if err != nil {
			return role{}, err
		}
		r := roleOf(stored)
		r.Limit, err = c.limitOf(ctx, throttle.Role, name)
		return r, err
	})
}

func (roles) blank() role { return role{MaxDuration: duration(account.DefaultRoleDuration)} }

func (roles) normalize(_ *entry, _ role, next *role) {
	next.Rights, next.Policies, next.Users = normalRights(next.Rights), sorted(next.Policies), sorted(next.Users)
	next.MaxDuration -= next.MaxDuration % duration(time.Second)
	next.MaxKeyDuration -= next.MaxKeyDuration % duration(time.Second)
}

func (roles) references(_ string, r role) []reference {
	return slices.Concat(referencesTo(aPolicy, "policies", r.Policies...), referencesTo(aUser, "users", r.Users...))
}

func (roles) check(p *Plan, e *entry, next role) error {
	r := account.Role{Name: e.name}
	next.copyTo(&r)
	switch {
	case r.MaxDuration < account.MinDuration || r.MaxDuration > account.MaxRoleDuration:
		return e.refuse("max_duration", "the duration is out of range: want 15m to 90d")
	case len(r.Users) > account.MaxRoleUsers:
		return e.refuse("users", "a role can name at most %d users: add a second role", account.MaxRoleUsers)
	}
	return cmp.Or(
		e.fail("", account.CheckRoleName(e.name)),
		e.fail("max_key_duration", account.Roles{Session: p.session}.CheckKeyDuration(&r)),
		p.planGrants(e, "", next.Rights, next.Policies),
	)
}

func (k roles) plan(ctx context.Context, p *Plan, e *entry, old, next role) error {
	if !e.changed() {
		return nil
	}
	if err := cmp.Or(k.check(p, e, next), p.planLimit(e, throttle.Role, old.Limit, next.Limit)); err != nil {
		return err
	}
	if !e.isNew() && next.keyDuration() < old.keyDuration() {
		e.risk("people's keys get a shorter lifetime, which ends their older keys for good")
	}
	store := account.Roles{Session: p.session}
	old.Limit, next.Limit = limit{}, limit{}
	if e.isNew() { // Create the role early and without users, because a provider's rule needs it before those users exist.
		removed, err := store.WasRemoved(ctx, e.name)
		if err != nil {
			return err
		}
		mapped, err := store.Providers(ctx, e.name)
		if err != nil {
			return err
		}
		for _, name := range mapped {
			e.warn("provider %s still has rules for an earlier role of this name, which apply to the new role", name)
		}
		add := store.Add
		if removed {
			e.risk("the name belonged to a removed role, and the new role takes over the policies, ACLs and rules of providers that still mention that name")
			add = store.TakeOver
		}
		old = next
		if !p.options.Direct {
			old.Users = nil
		}
		if p.old.hasRuleFor(e.name) { // An existing rule gives people the role at once, so the role must grant nothing yet.
			old.Rights, old.Policies = "", p.meetOfAttachments(nil, next.Policies)
		}
		p.add(preparing, e, func(ctx context.Context) error {
			r := account.Role{Name: e.name}
			old.copyTo(&r)
			if err := p.prepareBarrier(ctx, r.Policies); err != nil {
				return err
			}
			return add(ctx, r)
		})
	}
	changeAccess(p, e, e.id.String(), old, k.meet(p, old, next), next, func(ctx context.Context, s *client.Session, from, to role) error {
		if err := p.prepareBarrier(ctx, to.Policies); err != nil {
			return err
		}
		return account.Roles{Session: s}.Update(ctx, e.name, func(r *account.Role) error {
			withChanges(roleOf(r), from, to).copyTo(r)
			return nil
		})
	})
	return nil
}

func (roles) meet(p *Plan, old, next role) role {
	m := role{
		Rights: meetOfRights(old.Rights, next.Rights), Policies: p.meetOfAttachments(old.Policies, next.Policies),
		Users: common(old.Users, next.Users), MaxDuration: min(old.MaxDuration, next.MaxDuration),
	}
	m.MaxKeyDuration = min(old.keyDuration(), next.keyDuration())
	if m.MaxKeyDuration == m.MaxDuration && min(old.MaxKeyDuration, next.MaxKeyDuration) == 0 {
		m.MaxKeyDuration = 0 // Zero follows MaxDuration.
	}
	return m
}

// remove runs after the changes to providers, because a role's Deny must last as long as a rule gives the role to people.
func (roles) remove(p *Plan, name string) (phase, action) {
	return switching, func(ctx context.Context) error { return account.Roles{Session: p.session}.Remove(ctx, name) }
}

// hasRuleFor reports whether a provider's rule names a role.
func (s *state) hasRuleFor(name string) bool {
	for _, p := range s.Providers {
		if slices.ContainsFunc(p.Rules, func(r rule) bool { return r.Role == name }) {
			return true
		}
	}
	return false
}
