package declare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/delivery"
)

// accessKey is a named key whose access key an administrator has chosen. That access key is the resource's name. Other named
// keys are not resources, because users create and remove them on their own.
type accessKey struct {
	User     string     `yaml:"user"`
	Name     string     `yaml:"name"`
	Secret   *secretRef `yaml:"secret,omitempty"`
	Rights   string     `yaml:"rights"`
	Policies []string   `yaml:"policies"`
	Expires  string     `yaml:"expires"`
	Disabled bool       `yaml:"disabled"`

	created time.Time
}

const (
	inherit = "inherit" // inherit means that the key has the rights of its user. The empty text would mean no rights.
	never   = "never"
)

func (k accessKey) secretTimes() []time.Time { return []time.Time{k.created} }

func accessKeyOf(k *account.Key) accessKey {
	out := accessKey{User: k.User, Name: k.Name, Rights: inherit, Policies: k.Policies, Expires: never, Disabled: k.Disabled, created: k.Created}
	if k.Limit != nil {
		out.Rights = k.Limit.String()
	}
	if !k.Expires.IsZero() {
		out.Expires = k.Expires.UTC().Format(time.RFC3339Nano)
	}
	return out
}

// expiry returns the zero time for a key that does not expire.
func (k accessKey) expiry() time.Time {
	t, _ := time.Parse(time.RFC3339, k.Expires) // The plan has validated the time.
	return t
}

// spec returns the stored form of validated settings.
func (k accessKey) spec(access string) account.KeySpec {
	spec := account.KeySpec{Name: k.Name, AccessKey: access, Policies: k.Policies, Expires: k.expiry(), Disabled: k.Disabled}
	if limit, err := rights.Parse(k.Rights); err == nil && k.Rights != inherit {
		spec.Limit = &limit
	}
	return spec
}

// accessKeys implements kind.
type accessKeys struct{}

func (accessKeys) read(ctx context.Context, c *cluster, _ selection) (map[string]accessKey, error) {
	stored, err := account.Users{Session: c.session}.AllKeys(ctx)
	all, others := map[string]accessKey{}, 0
	for _, k := range stored {
		if !k.IsChosen() {
			others++
		} else if !k.Revoked { // Omit a key whose creation was interrupted. Creating the key again replaces it.
			key := accessKeyOf(&k)
			key.Secret = c.printedRef(true, "key-"+k.AccessKey)
			all[k.AccessKey] = key
		}
	}
	if others > 0 {
		c.note("the declaration lacks %s; list them with foci access-key ls", display.Plural(others, "named key"))
	}
	return all, err
}

func (accessKeys) blank() accessKey { return accessKey{Rights: inherit, Expires: never} }

func (accessKeys) normalize(_ *entry, _ accessKey, next *accessKey) {
	next.Rights, next.Policies = normalRights(next.Rights), sorted(next.Policies)
	if t := next.expiry(); !t.IsZero() {
		next.Expires = t.UTC().Format(time.RFC3339Nano)
	}
}

func (accessKeys) references(_ string, k accessKey) []reference {
	all := referencesTo(aPolicy, "policies", k.Policies...)
	if k.User == "" { // The plan refuses the key with a better message.
		return all
	}
	return append(all, referencesTo(aUser, "user", k.User)...)
}

func (accessKeys) check(p *Plan, e *entry, old, next accessKey) error {
	_, isUser := p.next.Users[e.name]
	switch {
	case isUser:
		return e.refuse("", "a user has this name, which is also that user's access key: choose another access key")
	case next.User == "" || next.Name == "":
		return e.refuse("", "an access key needs the settings user and name")
	case !e.isNew() && (old.User != next.User || old.Name != next.Name):
		return e.refuse("", "the user and the name of a key cannot change: run foci access-key rm %s %s first", old.User, old.Name)
	case next.Expires != never && next.expiry().IsZero():
		return e.refuse("expires", "want never, or a time such as 2030-06-30T00:00:00Z")
	}
	if _, err := rights.Parse(next.Rights); err != nil && next.Rights != inherit {
		return e.fail("rights", err)
	}
	spec := next.spec(e.name)
	return cmp.Or(e.fail("", spec.Check(time.Time{})), e.checkAttached(next.Policies))
}

func (k accessKeys) plan(ctx context.Context, p *Plan, e *entry, old, next accessKey) error {
	if err := k.check(p, e, old, next); err != nil {
		return err
	}
	if next.Secret == nil && (e.isNew() || e.has("secret")) {
		return e.refuse("secret", "an access key needs a secret, such as secret: {env: NAME} or secret: {file: PATH}")
	}
	secret, err := p.newSecret(ctx, secretSlot{e, "secret", old.created}, next.Secret)
	if err == nil && secret != nil {
		err = e.fail("secret", account.CheckSecret(*secret))
	}
	switch {
	case err != nil:
		return err
	case e.isNew():
		return k.create(ctx, p, e, next, *secret)
	}
	if old.Disabled && !next.Disabled {
		e.risk("the disabled key and its sessions work again")
	}
	if end := old.expiry(); !end.IsZero() && end.Before(time.Now()) && old.Expires != next.Expires {
		e.risk("the expired key may work again")
	}
	if secret != nil {
		e.risk("the key's present secret and sessions stop working")
		p.add(narrowing, e, func(ctx context.Context) error {
			return p.endKey(ctx, old, func() error {
				if err := (account.Users{Session: p.session}).RenewKey(ctx, old.User, old.Name, *secret); err != nil {
					return err
				}
				return k.remember(ctx, p, e, old.User, *secret)
			})
		})
	}
	old.Secret, next.Secret = nil, nil
	changeAccess(p, e, anAccessKey, old, k.meet(p, old, next), next, func(ctx context.Context, s *client.Session, from, to accessKey) error {
		if err := p.prepareBarrier(ctx, to.Policies); err != nil {
			return err
		}
		present, err := findKey(ctx, s, old.User, e.name)
		if err != nil {
			return err
		}
		return account.Users{Session: s}.SetKey(ctx, old.User, withChanges(accessKeyOf(present), from, to).spec(e.name))
	})
	return nil
}

func (accessKeys) meet(p *Plan, old, next accessKey) accessKey {
	m := old
	m.Disabled = old.Disabled || next.Disabled
	if end := next.expiry(); !end.IsZero() && (old.Expires == never || end.Before(old.expiry())) {
		m.Expires = next.Expires
	}
	switch {
	case old.Rights == inherit:
		m.Rights = next.Rights
	case next.Rights != inherit:
		m.Rights = meetOfRights(old.Rights, next.Rights)
	}
	switch { // An empty list of policies does not restrict the key at all.
	case len(old.Policies) == 0:
		m.Policies = next.Policies
	case len(next.Policies) > 0:
		m.Policies = p.meetOfAttachments(old.Policies, next.Policies)
		if len(m.Policies) == 0 {
			m.Policies = []string{barrier}
		}
	}
	return m
}

func (k accessKeys) create(ctx context.Context, p *Plan, e *entry, key accessKey, secret string) error {
	store := account.Users{Session: p.session}
	if err := store.CheckUnused(ctx, e.name); errors.Is(err, account.ErrAccessKeyInUse) {
		return e.fail("", err)
	}
	removed, err := store.WasRemoved(ctx, e.name)
	if removed {
		e.risk("the access key was removed, and works again with the declared secret")
	}
	p.add(widening, e, func(ctx context.Context) error { return k.add(ctx, p, e, key, secret) })
	return err
}

// add creates a key. An exported key may have expired, and a new key cannot have an expiry in the past. Such a key is
// created disabled, and then gets its settings.
func (k accessKeys) add(ctx context.Context, p *Plan, e *entry, key accessKey, secret string) error {
	store, spec := account.Users{Session: p.session}, key.spec(e.name)
	first, hasExpired := spec, spec.Check(time.Now().Add(time.Minute)) != nil
	if hasExpired {
		first.Expires, first.Disabled = time.Time{}, true
	}
	if _, err := store.AddKey(ctx, key.User, first, secret); err != nil {
		return err
	}
	if hasExpired {
		if err := store.SetKey(ctx, key.User, spec); err != nil {
			return err
		}
	}
	return k.remember(ctx, p, e, key.User, secret)
}

func (accessKeys) remember(ctx context.Context, p *Plan, e *entry, user, secret string) error {
	stored, err := findKey(ctx, p.session, user, e.name)
	if err != nil {
		return err
	}
	return p.rememberSecret(ctx, secretSlot{e, "secret", stored.Created}, secret)
}

func findKey(ctx context.Context, s *client.Session, user, access string) (*account.Key, error) {
	keys, err := account.Users{Session: s}.Keys(ctx, user)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(keys, func(k account.Key) bool { return k.AccessKey == access }); i >= 0 {
		return &keys[i], nil
	}
	return nil, foci.Errorf(foci.NotFound, "another request has removed the key")
}

func (accessKeys) remove(p *Plan, name string) (phase, action) {
	k := p.old.AccessKeys[name]
	return narrowing, func(ctx context.Context) error {
		err := p.endKey(ctx, k, func() error { return account.Users{Session: p.session}.RemoveKey(ctx, k.User, k.Name) })
		return foci.Except(err, foci.NotFound) // NotFound means that the key was removed together with its user.
	}
}

// endKey calls a function that removes a key or replaces its secret, and names the rules and logs that continue.
func (p *Plan) endKey(ctx context.Context, k accessKey, end func() error) error {
	all, err := delivery.EndKey(ctx, p.session, k.User, k.Name, false, end)
	for _, d := range all {
		p.options.Notify(fmt.Sprintf("the key %s of user %s has set %v; it continues, so remove it if the key was stolen", k.Name, k.User, d))
	}
	return err
}

// dropKeysOfRemovedUsers drops the keys of removed users from the next state, unless those keys are declared.
func (p *Plan) dropKeysOfRemovedUsers() {
	maps.DeleteFunc(p.next.AccessKeys, func(name string, k accessKey) bool {
		owner := p.byID[id{aUser, k.User}]
		return owner != nil && owner.Action == Remove && p.byID[id{anAccessKey, name}] == nil
	})
}
