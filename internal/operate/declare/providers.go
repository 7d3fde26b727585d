package declare

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/sealing"
	"github.com/foci-store/foci/internal/remote/table"
)

// provider is an OpenID provider.
type provider struct {
	Issuer       string     `yaml:"issuer"`
	ClientID     string     `yaml:"client_id"`
	ClientSecret *secretRef `yaml:"client_secret,omitempty"`
	BearerToken  *secretRef `yaml:"bearer_token,omitempty"`
	Audiences    []string   `yaml:"audiences"`
	Scopes       []string   `yaml:"scopes"`
	UserInfo     bool       `yaml:"user_info"`
	NameClaim    string     `yaml:"name_claim"`
	PolicyClaims []string   `yaml:"policy_claims"`
	InternalURL  string     `yaml:"internal_url"`
	JWKS         string     `yaml:"jwks"`
	Hosts        []string   `yaml:"allow_hosts"`
	AllowHTTP    bool       `yaml:"allow_http"`
	CA           document   `yaml:"ca"`
	Rules        []rule     `yaml:"rules"`
	Blocked      []string   `yaml:"blocked"`

	secretsMade []time.Time
}

func (v provider) secretTimes() []time.Time { return v.secretsMade }

// rule gives a role to the tokens that meet all of its conditions.
type rule struct {
	Role   string   `yaml:"role"`
	Claims []string `yaml:"claims"` // Claims has conditions of the form CLAIM=VALUE.
}

func providerOf(p *openid.Provider) provider {
	out := provider{
		Issuer: p.Issuer, ClientID: p.ClientID, Audiences: p.Audiences, Scopes: p.Scopes, UserInfo: p.UserInfo, NameClaim: p.NameClaim,
		PolicyClaims: p.PolicyClaims, InternalURL: p.InternalURL, JWKS: p.JWKS, Hosts: p.Hosts, AllowHTTP: p.AllowHTTP,
		CA: document(p.CA), Blocked: sorted(p.Blocked),
	}
	for _, r := range p.Rules {
		var claims []string
		for _, m := range r.Claims {
			claims = append(claims, m.String())
		}
		out.Rules = append(out.Rules, rule{r.Role, sorted(claims)})
	}
	return out
}

// copyTo changes a definition. An unchanged rule keeps its ID, on which its sessions and keys depend.
func (v provider) copyTo(p *openid.Provider) {
	p.Issuer, p.ClientID, p.Audiences, p.Scopes, p.UserInfo, p.NameClaim = v.Issuer, v.ClientID, v.Audiences, v.Scopes, v.UserInfo, v.NameClaim
	p.PolicyClaims, p.InternalURL, p.JWKS, p.Hosts, p.AllowHTTP = v.PolicyClaims, v.InternalURL, v.JWKS, v.Hosts, v.AllowHTTP
	p.CA, p.Blocked = string(v.CA), v.Blocked
	former := p.Rules
	p.Rules = nil
	for _, r := range v.Rules {
		next := openid.Rule{Role: r.Role}
		for _, text := range r.Claims {
			m, _ := openid.ParseMatch(text) // Provider.Validate reports a malformed condition.
			next.Claims = append(next.Claims, m)
		}
		if i := slices.IndexFunc(former, next.Equal); i >= 0 {
			next = former[i]
		}
		p.Rules = append(p.Rules, next)
	}
}

// providers implements kind.
type providers struct{}

func (k providers) read(ctx context.Context, c *cluster, s selection) (map[string]provider, error) {
	return readRecords(ctx, c, s, reserved.Providers, openid.CheckName, func(name string) (provider, error) {
		stored, err := openid.Store{Session: c.session}.Get(ctx, name)
		if err != nil {
			return provider{}, err
		}
		v := providerOf(stored)
		secret, token := stored.HasSecrets()
		v.ClientSecret, v.BearerToken = c.printedRef(secret, "client-secret-"+name), c.printedRef(token, "bearer-token-"+name)
		sealed, err := k.sealed(ctx, c, name)
		v.secretsMade = []time.Time{sealed["client_secret"].Made, sealed["bearer_token"].Made}
		return v, err
	})
}

func (providers) blank() provider { return provider{} }

func (providers) normalize(_ *entry, _ provider, next *provider) {
	next.Blocked, next.Rules = sorted(next.Blocked), slices.Clone(next.Rules)
	for i := range next.Rules {
		next.Rules[i].Claims = sorted(next.Rules[i].Claims)
	}
}

func (providers) references(_ string, v provider) (all []reference) {
	for _, r := range v.Rules {
		all = append(all, referencesTo(aRole, "rules", r.Role)...)
	}
	return all
}

// sealed returns a provider's encrypted secrets. Their keys in the record equal the names of the settings.
func (providers) sealed(ctx context.Context, c *cluster, name string) (map[string]sealing.Secret, error) {
	type record struct {
		Secrets map[string]sealing.Secret `json:"secrets"`
	}
	r, _, err := table.New[record](c.session, reserved.Bucket, reserved.Providers).Get(ctx, name)
	return r.Secrets, err
}

func (k providers) plan(ctx context.Context, p *Plan, e *entry, old, next provider) error {
	if err := openid.CheckName(e.name); err != nil {
		return e.fail("", err)
	}
	secrets, err := k.newSecrets(ctx, p, e, next)
	if err != nil || !e.changed() {
		return err
	}
	if err := k.check(p, e, old, next); err != nil {
		return err
	}
	if len(without(old.Rules, next.Rules)) > 0 {
		e.risk("a rule is removed, which ends the sessions and keys that depend on it")
	}
	if !e.isNew() && len(without(next.Blocked, old.Blocked)) > 0 {
		e.risk("a newly blocked person loses all sessions and keys for good")
	}
	if len(without(old.Blocked, next.Blocked)) > 0 {
		e.risk("a block is removed, so that person can log in again")
	}
	write := func(ctx context.Context) error {
		if err := k.store(ctx, p, e, old, next, openid.Secrets{ClientSecret: secrets["client_secret"], BearerToken: secrets["bearer_token"]}); err != nil {
			return err
		}
		stored, err := k.sealed(ctx, p.cluster, e.name)
		for setting, text := range secrets {
			if err == nil && text != nil && *text != "" {
				err = p.rememberSecret(ctx, secretSlot{e, setting, stored[setting].Made}, *text)
			}
		}
		return err
	}
	if e.isNew() {
		p.add(widening, e, write)
	} else { // A provider has no meet, because removing a rule even briefly would permanently revoke people's keys.
		p.mixed = append(p.mixed, mixedChange{entry: e, class: aProvider, direct: write})
	}
	return nil
}

// newSecrets returns the results of [Plan.newSecret] by the names of the settings.
func (k providers) newSecrets(ctx context.Context, p *Plan, e *entry, next provider) (map[string]*string, error) {
	stored, err := k.sealed(ctx, p.cluster, e.name)
	if err != nil {
		return nil, err
	}
	refs, secrets := map[string]*secretRef{"client_secret": next.ClientSecret, "bearer_token": next.BearerToken}, map[string]*string{}
	for _, setting := range slices.Sorted(maps.Keys(refs)) {
		text, err := p.newSecret(ctx, secretSlot{e, setting, stored[setting].Made}, refs[setting])
		if err != nil {
			return nil, err
		}
		if text != nil && (len(*text) > openid.MaxSecret || strings.ContainsFunc(*text, func(r rune) bool { return r < ' ' || r > '~' })) {
			return nil, e.refuse(setting, "want one line of at most %d KiB of printable ASCII characters", openid.MaxSecret>>10)
		}
		secrets[setting] = text
	}
	_, hasSecret := stored["client_secret"]
	if text := secrets["client_secret"]; text != nil {
		hasSecret = *text != ""
	}
	if hasSecret && next.ClientID == "" {
		return nil, e.refuse("client_id", "a client secret is useless without a client ID: set the ID, or remove the secret")
	}
	return secrets, nil
}

func (providers) check(p *Plan, e *entry, old, next provider) error {
	definition := openid.Provider{Name: e.name}
	old.copyTo(&definition)
	for i := range definition.Rules {
		definition.Rules[i].ID = "stored" // Validate applies some checks only to the rules without an ID, which are new.
	}
	next.copyTo(&definition)
	switch err := definition.Validate(); {
	case err != nil:
		return e.fail("", err)
	case !e.isNew() && old.Issuer != next.Issuer:
		return e.refuse("issuer", "the issuer cannot change: declare a provider with another name")
	case len(p.next.Providers) > openid.MaxProviders:
		return e.refuse("", "a cluster can have at most %d providers", openid.MaxProviders)
	}
	for i, r := range next.Rules {
		if len(without([]rule{r}, next.Rules[:i])) == 0 {
			return e.refuse("rules", "rule %d repeats an earlier rule: remove it", i+1)
		}
	}
	for _, subject := range without(next.Blocked, old.Blocked) {
		if account.IsPerson(strings.TrimPrefix(subject, string(rights.Client("")))) {
			return e.refuse("blocked", "%q is Foci's ID for a person, so it would block nobody: use the person's subject, which the audit log shows", subject)
		}
		if strings.Contains(subject, "@") {
			e.warn("%q looks like an email address, and a token without that address is not blocked; also block the person's subject, which the audit log shows", foci.Clip(subject))
		}
	}
	for _, audience := range without(next.Audiences, old.Audiences) {
		if definition.IsSharedAudience(audience) {
			e.warn("all clients of the provider share the audience %q, so a token that names another client in its claim azp is refused; prefer an audience that only Foci uses", audience)
		}
	}
	audiences := func(v provider) []string { return without(append([]string{v.ClientID}, v.Audiences...), []string{""}) }
	for name, other := range p.next.Providers {
		// The store compares the provider with the other providers as they are at that moment.
		for _, o := range []provider{other, p.old.Providers[name]} {
			if name != e.name && o.Issuer == next.Issuer && len(common(audiences(o), audiences(next))) > 0 {
				return e.refuse("", "provider %s has the same issuer and audience: add rules to that provider, or use another audience", name)
			}
		}
	}
	return nil
}

func (providers) store(ctx context.Context, p *Plan, e *entry, old, next provider, secrets openid.Secrets) error {
	if e.isNew() {
		definition := openid.Provider{Name: e.name}
		next.copyTo(&definition)
		return openid.Store{Session: p.session}.Add(ctx, definition, secrets)
	}
	return openid.Store{Session: p.session}.Update(ctx, e.name, secrets, func(present *openid.Provider) error {
		withChanges(providerOf(present), old, next).copyTo(present)
		return nil
	})
}

func (providers) remove(p *Plan, name string) (phase, action) {
	return narrowing, func(ctx context.Context) error {
		if err := (openid.Store{Session: p.session}).Remove(ctx, name); err != nil {
			return err
		}
		return account.Users{Session: p.session}.RemoveKeysOfProvider(ctx, name)
	}
}
