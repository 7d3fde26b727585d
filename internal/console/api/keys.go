package api

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/operate/declare"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/delivery"
)

// key describes a named key.
type key struct {
	Name      string `json:"name"`
	Version   string `json:"version"`
	AccessKey string `json:"access_key"`
	// Secret is set only in the response to the request that generated the secret.
	Secret string `json:"secret,omitempty"`
	// Rights is absent if the key has the rights of its user.
	Rights   *string   `json:"rights,omitempty"`
	Policies []string  `json:"policies"`
	Created  time.Time `json:"created"`
	Expires  time.Time `json:"expires,omitzero"`
	Expired  bool      `json:"expired"`
	Disabled bool      `json:"disabled"`
	LastUsed time.Time `json:"last_used,omitzero"`
}

func (k *key) etag() string { return k.Version }

// keyCreate describes the body of a request that creates a key, for the OpenAPI document.
type keyCreate struct {
	Name      string   `json:"name"`
	AccessKey string   `json:"access_key,omitempty"`
	Rights    string   `json:"rights,omitempty"`
	Policies  []string `json:"policies,omitempty"`
	Expires   string   `json:"expires,omitempty"`
	Secret    string   `json:"secret,omitempty"`
}

// keyUpdate describes the body of a request that changes a key, for the OpenAPI document.
type keyUpdate struct {
	Name     string `json:"name,omitempty"`
	Version  string `json:"version,omitempty"`
	Disabled bool   `json:"disabled"`
}

func keyOf(k *account.Key) *key {
	state := fmt.Appendf(nil, "%s %d", k.AccessKey, k.Created.UnixNano())
	if k.Disabled {
		state = append(state, " disabled"...)
	}
	if k.IsChosen() { // The version covers these settings, because a declaration or an import can change them.
		state = fmt.Appendf(state, " %v %q %v", k.Limit, k.Policies, k.Expires.UTC())
	}
	sum := sha256.Sum256(state)
	out := &key{
		Name: k.Name, Version: fmt.Sprintf("%.12x", sum[:]), AccessKey: k.AccessKey, Policies: append([]string{}, k.Policies...),
		Created: k.Created, Expires: k.Expires, Expired: k.IsExpired(time.Now()), LastUsed: k.LastUsed,
		Disabled: k.Disabled,
	}
	if k.Limit != nil {
		out.Rights = new(k.Limit.String())
	}
	return out
}

func (c *call) users() account.Users { return account.Users{Session: c.session()} }

// keys returns the keys of the call's user in the order of their names.
func (c *call) keys(ctx context.Context) (all []*key, err error) {
	stored, err := c.users().Keys(ctx, c.name)
	if kind := foci.KindOf(err); kind == foci.NotFound || kind == foci.Invalid {
		return nil, foci.Errorf(foci.NotFound, "there is no user %q", foci.Clip(c.name))
	}
	for i := range stored {
		all = append(all, keyOf(&stored[i]))
	}
	return all, err
}

func (c *call) findKey(ctx context.Context) (*key, error) {
	all, err := c.keys(ctx)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(k *key) bool { return k.Name == c.key })
	if i < 0 {
		return nil, foci.Errorf(foci.NotFound, "user %s has no key %q", c.name, foci.Clip(c.key))
	}
	return all[i], nil
}

func listKeys(ctx context.Context, c *call) (any, error) {
	all, err := c.keys(ctx)
	all = slices.DeleteFunc(all, func(k *key) bool { return k.Name <= c.after })
	return pageOf(all, c.limit, func(k *key) string { return k.Name }), err
}

func getKey(ctx context.Context, c *call) (any, error) { return c.findKey(ctx) }

func inField(field string, err error) error {
	if err == nil {
		return nil
	}
	return &declare.FieldError{Field: field, Err: err}
}

// takeKey consumes the body of a request that creates a key. The secret is nil if the body has none.
func (c *call) takeKey(now time.Time) (spec account.KeySpec, secret *string, err error) {
	spec.Name = c.key
	limit, errLimit := c.takeString("rights")
	expires, errExpires := c.takeString("expires")
	secret, errSecret := c.takeString("secret")
	access, errAccess := c.takeString("access_key")
	spec.Policies, err = c.takeStrings("policies")
	if err := cmp.Or(inField("name", spec.Check(now)), errLimit, errExpires, errSecret, errAccess, err); err != nil {
		return spec, nil, err
	}
	if err := c.refuseOtherFields("the field is unknown: use one of access_key, expires, name, policies, rights, secret"); err != nil {
		return spec, nil, err
	}
	if access != nil {
		spec.AccessKey = *access
		if err := account.CheckAccessKey(*access); err != nil {
			return spec, nil, inField("access_key", err)
		}
	}
	if limit != nil {
		if *limit == "" {
			return spec, nil, invalid("rights", "the value is empty: omit the field for the rights of the user")
		}
		parsed, err := rights.Parse(*limit)
		spec.Limit = &parsed
		if err := cmp.Or(err, spec.Check(now)); err != nil {
			return spec, nil, inField("rights", err)
		}
	}
	if expires != nil {
		if d, err := display.ParseDuration(*expires); err == nil {
			spec.Expires = now.Add(d).Truncate(time.Second)
		} else if spec.Expires, err = time.Parse(time.RFC3339, *expires); err != nil || spec.Expires.IsZero() {
			return spec, nil, invalid("expires", "want a duration such as 90d, or a future time such as 2030-06-30T00:00:00Z")
		}
	}
	if secret != nil {
		err = inField("secret", account.CheckSecret(*secret))
	}
	return spec, secret, cmp.Or(inField("expires", spec.Check(now)), err)
}

// takeStrings is like [call.takeString] for an array.
func (c *call) takeStrings(field string) (all []string, err error) {
	v, found := c.fields[field]
	delete(c.fields, field)
	items, ok := v.([]any)
	if found && !ok {
		return nil, invalid(field, "want an array")
	}
	for i, item := range items {
		text, ok := item.(string)
		if !ok {
			return nil, invalid(fmt.Sprintf("%s[%d]", field, i), "want a value of the type string")
		}
		all = append(all, text)
	}
	return all, nil
}

// checkNewKey fails unless the user exists, the name and the access key are free, and the policies exist.
func (c *call) checkNewKey(ctx context.Context, spec *account.KeySpec) error {
	all, err := c.keys(ctx)
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(all, func(k *key) bool { return k.Name == c.key }):
		return foci.Errorf(foci.PreconditionFailed, "user %s already has the key %s: remove it, or choose another name", c.name, c.key)
	case len(all) >= account.MaxKeys:
		return foci.Errorf(foci.PreconditionFailed, "user %s has %d keys, which is the limit: remove a key", c.name, account.MaxKeys)
	case len(spec.Policies) > account.MaxAttached:
		return invalid("policies", "at most %d policies can be attached: combine some of them", account.MaxAttached)
	}
	for _, name := range spec.Policies {
		if _, err := (account.Policies{Session: c.session()}).Get(ctx, name); err != nil {
			return inField("policies", err)
		}
	}
	if spec.AccessKey != "" {
		return c.users().CheckUnused(ctx, spec.AccessKey)
	}
	return nil
}

func createKey(ctx context.Context, c *call) (any, error) {
	spec, secret, err := c.takeKey(time.Now())
	if err != nil {
		return nil, err
	}
	generated := ""
	if secret == nil {
		generated = account.NewSecret()
		secret = &generated
	}
	ctx, cancel := c.detach(ctx)
	defer cancel()
	if err := c.checkNewKey(ctx, &spec); err != nil || c.dryRun {
		return newPreview(declare.Create), err
	}
	if _, err := c.users().AddKey(ctx, c.name, spec, *secret); err != nil {
		return nil, err
	}
	created, err := c.findKey(ctx)
	if err != nil {
		return nil, err
	}
	created.Secret = generated
	return created, nil
}

func updateKey(ctx context.Context, c *call) (any, error) {
	disables, ok := c.fields["disabled"].(bool)
	delete(c.fields, "disabled")
	if err := c.refuseOtherFields("only the field disabled can change: create another key instead"); err != nil {
		return nil, err
	}
	if !ok {
		return nil, invalid("disabled", "want a value of the type boolean")
	}
	ctx, cancel := c.detach(ctx)
	defer cancel()
	p, err := c.changeKey(ctx, func(present *key) *preview {
		if present.Disabled == disables {
			return newPreview("none")
		}
		p := newPreview(declare.Change)
		p.Differences = append(p.Differences, declare.Difference{Setting: "disabled", From: fmt.Sprint(!disables), To: fmt.Sprint(disables)})
		if !disables {
			p.Risks = append(p.Risks, "the disabled key and its sessions work again")
		}
		return p
	}, func(u account.Users) error { return u.SetKeyDisabled(ctx, c.name, c.key, disables) })
	if err != nil || c.dryRun {
		return p, err
	}
	return c.findKey(ctx)
}

func removeKey(ctx context.Context, c *call) (any, error) {
	ctx, cancel := c.detach(ctx)
	defer cancel()
	plan := func(*key) *preview {
		p := newPreview(declare.Remove)
		all, err := delivery.OfKey(ctx, c.session(), c.name, c.key)
		for _, d := range all {
			if c.removeRules {
				p.warn(fmt.Sprintf("%v, is removed with the key", d))
			} else {
				p.warn(fmt.Sprintf("the key has set %v; it continues unless the request has remove_rules=true", d))
			}
		}
		if err != nil { // The error must not keep a stolen key alive.
			p.warn("some notification rules or access logs could not be listed")
		}
		return p
	}
	return c.changeKey(ctx, plan, func(u account.Users) error {
		_, err := delivery.EndKey(ctx, c.session(), c.name, c.key, c.removeRules, func() error { return u.RemoveKey(ctx, c.name, c.key) })
		return err
	})
}

// changeKey checks the call's conditions and the risks of the planned change, and calls write unless the call is a dry run.
func (c *call) changeKey(ctx context.Context, plan func(*key) *preview, write func(account.Users) error) (*preview, error) {
	for restarts := 0; ; restarts++ {
		watch := new(peer.Watch) // The watch detects a key that is replaced after its version has been checked.
		watched := *c
		watched.Client = peer.With(c.Client, peer.Options{Watch: watch})
		present, err := watched.findKey(ctx)
		if err != nil {
			return nil, err
		}
		p := plan(present)
		if err := c.CheckVersion(present.Version); err != nil || c.dryRun {
			return p, err
		}
		if err := c.consent(p); err != nil {
			return nil, err
		}
		watch.Seal()
		err = write(watched.users())
		if err == nil || !watch.MayRestart() || restarts == account.MaxKeys {
			return p, err
		}
	}
}
