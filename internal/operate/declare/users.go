package declare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/throttle"
	"github.com/foci-store/foci/internal/transport/auth"
)

// user is an S3 user.
type user struct {
	Secret   *secretRef `yaml:"secret,omitempty"`
	Rights   string     `yaml:"rights"`
	Policies []string   `yaml:"policies"`
	Groups   []string   `yaml:"user_groups"`
	Disabled bool       `yaml:"disabled"`
	Limit    limit      `yaml:"limit"`

	secretMade time.Time
}

func (u user) secretTimes() []time.Time { return []time.Time{u.secretMade} }

// limit is the rate limit of a user, a role or a bucket.
type limit struct {
	Requests int64 `yaml:"requests_per_second"`
	Bytes    size  `yaml:"bytes_per_second"`
}

func (p *Plan) planLimit(e *entry, kind throttle.Kind, old, next limit) error {
	if old == next {
		return nil
	}
	store, subject := throttle.Store{Session: p.session}, throttle.Subject{Kind: kind, Name: e.name}
	l := throttle.Limit{Requests: next.Requests, Bytes: int64(next.Bytes)}
	p.add(starting, e, func(ctx context.Context) error { return store.Set(ctx, subject, l) })
	return e.fail("limit", store.Check(subject, l))
}

// users implements kind.
type users struct{}

func (users) read(ctx context.Context, c *cluster, s selection) (map[string]user, error) {
	return readRecords(ctx, c, s, reserved.Users, auth.CheckClientName, func(name string) (user, error) {
		u, err := account.Users{Session: c.session}.Find(ctx, name)
		if err != nil {
			return user{}, err
		}
		if len(u.ValidSecrets(time.Now())) > 1 {
			c.note("user %s also has a previous secret, which the declaration lacks", name)
		}
		l, err := c.limitOf(ctx, throttle.User, name)
		return user{
			Secret: c.printedRef(true, "user-"+name), Rights: u.Rights, Policies: u.Policies, Groups: u.Groups, Disabled: u.Disabled,
			Limit: l, secretMade: u.Secrets[0].Made,
		}, err
	})
}

func (users) blank() user { return user{} }

// normalRights returns valid rights in the form in which they are stored.
func normalRights(text string) string {
	if r, err := rights.Parse(text); err == nil {
		return r.String()
	}
	return text
}

func (users) normalize(_ *entry, _ user, next *user) {
	next.Rights, next.Policies, next.Groups = normalRights(next.Rights), sorted(next.Policies), sorted(next.Groups)
}

func (users) references(_ string, u user) []reference {
	return append(referencesTo(aPolicy, "policies", u.Policies...), referencesTo(aUserGroup, "user_groups", u.Groups...)...)
}

func (e *entry) checkAttached(policies []string) error {
	limit := account.MaxAttached
	if e.noun == aUser || e.noun == aUserGroup {
		limit = account.MaxUserPolicies
	}
	if len(policies) > limit {
		return e.refuse("policies", "at most %d policies can be attached: combine some of them", limit)
	}
	return e.checkNames("policies", policies, account.CheckPolicyName)
}

// checkNames validates the names in a setting of a direct request, which does not look up the named resources.
func (e *entry) checkNames(setting string, names []string, check func(string) error) error {
	for _, name := range names {
		if err := check(name); err != nil && e.file.isDirect && e.has(setting) {
			return e.fail(setting, err)
		}
	}
	return nil
}

// planGrants validates the rights and policies of a user or a role. userName is empty for a role.
func (p *Plan) planGrants(e *entry, userName, rightsText string, policies []string) error {
	if _, err := rights.Parse(rightsText); err != nil {
		return e.fail("rights", err)
	}
	if err := e.checkAttached(policies); err != nil {
		return err
	}
	groups := p.next.Users[userName].Groups
	regrants := e.has("rights") || e.has("policies") || e.has("user_groups")
	if !e.changed() || !regrants || rightsText == "" || len(policies)+len(groups) == 0 { // Only rights can cause a warning.
		return nil
	}
	p.add(concluding, e, func(ctx context.Context) error {
		inherited, errGroups := account.UserGroups{Session: p.session}.Policies(ctx, groups)
		warnings, err := account.Policies{Session: p.session}.Warnings(ctx, userName, rightsText, slices.Concat(inherited, policies))
		if err := cmp.Or(errGroups, err); err != nil { // The change has succeeded.
			warnings = append(warnings, "the rights were not compared with the policies: "+err.Error())
		}
		for _, w := range warnings {
			p.options.Notify(fmt.Sprintf("%v: %s", e.id, w))
		}
		return nil
	})
	return nil
}

func (k users) plan(ctx context.Context, p *Plan, e *entry, old, next user) error {
	if err := cmp.Or(e.fail("", account.CheckName(e.name)), p.planGrants(e, e.name, next.Rights, next.Policies)); err != nil {
		return err
	}
	if err := e.checkNames("user_groups", next.Groups, account.CheckUserGroupName); err != nil {
		return err
	}
	if len(next.Groups) > account.MaxUserGroups {
		return e.refuse("user_groups", "a user can be in at most %d user groups: combine some of them", account.MaxUserGroups)
	}
	if next.Secret == nil && (e.isNew() || e.has("secret")) {
		return e.refuse("secret", "a user needs a secret%s", p.wording(", such as secret: {env: NAME} or secret: {file: PATH}", ""))
	}
	secret, err := p.newSecret(ctx, secretSlot{e, "secret", old.secretMade}, next.Secret)
	if err == nil && secret != nil {
		err = e.fail("secret", account.CheckSecret(*secret))
	}
	switch {
	case err != nil:
	case e.isNew():
		err = k.create(ctx, p, e, next, *secret)
	default:
		k.change(p, e, old, next, secret)
	}
	return cmp.Or(err, p.planLimit(e, throttle.User, old.Limit, next.Limit))
}

// access returns only the settings that [account.Access] holds.
func (u user) access() user {
	return user{Rights: u.Rights, Policies: u.Policies, Groups: u.Groups, Disabled: u.Disabled}
}

func (u user) stored() account.Access {
	r, _ := rights.Parse(u.Rights) // The plan has validated the rights.
	return account.Access{Rights: r, Policies: u.Policies, Groups: u.Groups, Disabled: u.Disabled}
}

func (k users) create(ctx context.Context, p *Plan, e *entry, u user, secret string) error {
	store := account.Users{Session: p.session}
	if err := store.CheckUnused(ctx, e.name); errors.Is(err, account.ErrAccessKeyInUse) {
		if p.partial { // The request is valid, and conflicts with the cluster's state.
			return err
		}
		return e.fail("", err)
	}
	removed, err := store.WasRemoved(ctx, e.name)
	create := store.Create
	if removed {
		e.risk("the name belonged to a removed user, and the new user takes over all access that policies, ACLs and destinations still grant to that name")
		create = store.TakeOver
	}
	p.add(widening, e, func(ctx context.Context) error {
		if err := create(ctx, e.name, u.stored(), secret); err != nil {
			return err
		}
		return k.remember(ctx, p, e, secret)
	})
	return err
}

func (k users) change(p *Plan, e *entry, old, next user, secret *string) {
	if old.Disabled && !next.Disabled {
		e.risk("the disabled user is enabled, so the user's keys work again")
	}
	store := account.Users{Session: p.session}
	meet := user{
		Rights: meetOfRights(old.Rights, next.Rights), Policies: p.meetOfAtMost(account.MaxUserPolicies, old.Policies, next.Policies),
		Disabled: old.Disabled || next.Disabled,
	}
	var ok bool
	if meet.Groups, ok = p.meetOfMemberships(old.Groups, next.Groups); !ok {
		meet.Groups, meet.Policies = old.Groups, []string{barrier}
	}
	set := func(ctx context.Context, s *client.Session, from, to user) error {
		if err := p.prepareBarrier(ctx, to.Policies); err != nil {
			return err
		}
		return account.Users{Session: s}.Change(ctx, e.name, func(a *account.Access) {
			present := user{Rights: a.Rights.String(), Policies: a.Policies, Groups: a.Groups, Disabled: a.Disabled}
			*a = withChanges(present, from, to).stored()
		})
	}
	changeAccess(p, e, aUser, old.access(), meet, next.access(), set)
	if p.partial && e.has("disabled") && next.Disabled && equal(old.access(), next.access()) {
		// The user is already disabled. Write anyway, to stop a concurrent request that is about to enable the user.
		p.add(narrowing, e, func(ctx context.Context) error { return set(ctx, p.session, user{}, user{Disabled: true}) })
	}
	if secret == nil {
		return
	}
	e.risk("the user's present secrets, sessions and logins stop working")
	p.add(narrowing, e, func(ctx context.Context) error {
		if err := store.Renew(ctx, e.name, *secret, account.Rotation{}); err != nil {
			return err
		}
		return k.remember(ctx, p, e, *secret)
	})
}

func (users) remember(ctx context.Context, p *Plan, e *entry, secret string) error {
	u, err := account.Users{Session: p.session}.Find(ctx, e.name)
	if err != nil {
		return err
	}
	return p.rememberSecret(ctx, secretSlot{e, "secret", u.Secrets[0].Made}, secret)
}

func (users) remove(p *Plan, name string) (phase, action) {
	return narrowing, func(ctx context.Context) error { return account.Users{Session: p.session}.Remove(ctx, name) }
}
