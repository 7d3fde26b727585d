package account

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// MaxPersonRoles limits the roles that one OpenID token can have.
const MaxPersonRoles = 32

// personPrefix starts the name of an OpenID person; see [Identity.Owner].
const personPrefix = "oidc."

var personName = regexp.MustCompile(`^oidc\.[^.]+\.[0-9a-f]{32}$`)

// IsPerson reports whether a name has the form that [Identity.Owner] gives to an OpenID person.
func IsPerson(name string) bool {
	return strings.HasPrefix(name, personPrefix) && personName.MatchString(name)
}

// NoRoleError reports a valid OpenID token that gets no rights. Its kind is Denied.
type NoRoleError struct {
	Principal rights.Principal
	Person    string // Person is the name to display.
	Subject   string
	Blocked   bool // Blocked reports whether an administrator has blocked the person.
	// GroupOverage is [openid.Person.GroupOverage].
	GroupOverage bool
}

func (e *NoRoleError) Error() string {
	if e.Blocked {
		return fmt.Sprintf("the OpenID token of %q is valid, but an administrator has blocked that person", e.Person)
	}
	advice := "an administrator finds the token's claims in the audit log, and can add a rule with foci provider map"
	if e.GroupOverage {
		advice = openid.GroupOverage
	}
	return fmt.Sprintf("the OpenID token of %q is valid, but no rule gives it a role (%s)", e.Person, advice)
}

// Unwrap gives the error its kind.
func (e *NoRoleError) Unwrap() error { return &foci.Error{Kind: foci.Denied} }

// providers returns all OpenID providers.
func (b *Directory) providers(ctx context.Context, now time.Time) ([]*openid.Provider, error) {
	return b.records.listing.Find(ctx, "", now, func(ctx context.Context) ([]*openid.Provider, error) {
		all, err := openid.Store{Session: b.users.Session}.All(ctx)
		if err == nil {
			b.verifier.Retain(all)
		}
		return all, err
	})
}

func (b *Directory) provider(ctx context.Context, name string, now time.Time) (*openid.Provider, error) {
	all, err := b.providers(ctx, now)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(p *openid.Provider) bool { return p.Name == name })
	if i < 0 {
		return nil, foci.Errorf(foci.Denied, "%w: there is no provider named %q", openid.ErrInvalid, foci.Clip(name))
	}
	return all[i], nil
}

// WebIdentity verifies an OpenID token, and returns its holder with the rights of all matching roles. It fails
// with an error of package openid, a [NoRoleError] or [ErrLossNotStored]. The caller must check the deny list.
func (b *Directory) WebIdentity(ctx context.Context, token string, now time.Time) (*Client, *openid.Person, error) {
	all, err := b.providers(ctx, now)
	if err != nil {
		return nil, nil, err
	}
	person, err := b.verifier.Verify(ctx, all, token, now)
	if err != nil {
		return nil, nil, err
	}
	c, err := b.admit(ctx, person, now)
	return c, person, err
}

// LoginProviders returns the names of the providers at which people can log in.
func (b *Directory) LoginProviders(ctx context.Context, now time.Time) (names []string, err error) {
	all, err := b.providers(ctx, now)
	for _, p := range all {
		if p.ClientID != "" {
			names = append(names, p.Name)
		}
	}
	return names, err
}

// BeginLogin calls [openid.Verifier.BeginLogin] for the named provider.
func (b *Directory) BeginLogin(ctx context.Context, provider, redirectURL string, now time.Time) (openid.Login, string, error) {
	p, err := b.provider(ctx, provider, now)
	if err != nil {
		return openid.Login{}, "", err
	}
	return b.verifier.BeginLogin(ctx, p, redirectURL, now)
}

// FinishLogin completes a login with the query of the provider's callback. It fails as [Directory.WebIdentity] does.
func (b *Directory) FinishLogin(ctx context.Context, login openid.Login, query url.Values, now time.Time) (*Client, error) {
	p, err := b.provider(ctx, login.Provider, now)
	if err != nil {
		return nil, err
	}
	person, err := b.verifier.FinishLogin(ctx, p, login, query, now)
	if err != nil {
		return nil, err
	}
	return b.admit(ctx, person, now)
}

// admit grants a person the roles that the provider's matching rules name, if those roles exist.
func (b *Directory) admit(ctx context.Context, person *openid.Person, now time.Time) (*Client, error) {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", person.Issuer, person.Subject))
	id := Identity{
		Provider: person.Provider, Subject: person.Subject, Person: person.Name, SubjectHash: hex.EncodeToString(sum[:16]),
		BlockStamp: person.BlockStamp, Claims: person.Variables, Since: now.Unix(),
	}
	for _, rule := range person.Rules {
		if slices.ContainsFunc(id.Roles, func(g RoleGrant) bool { return g.Name == rule.Role }) {
			continue
		}
		role, err := resolver{Directory: b, now: now, fresh: true}.role(ctx, rule.Role)
		if err != nil {
			return nil, err
		}
		if role != nil {
			id.Roles = append(id.Roles, grantOf(role, rule.ID))
		}
	}
	err := b.noteLostRoles(ctx, observation{id: id, person: person})
	switch {
	case len(id.Roles) == 0:
		return nil, person.Refuse(&NoRoleError{rights.Client(id.Owner()), id.Person, id.Subject, person.Blocked, person.GroupOverage})
	case err != nil:
		return nil, err
	case len(id.Roles) > MaxPersonRoles:
		return nil, person.Refuse(foci.Errorf(foci.Denied, "%w: it matches more than %d roles; ask an administrator to combine them", openid.ErrInvalid, MaxPersonRoles))
	case person.GroupOverage && person.Login && len(person.Lacks) > 0:
		b.Log.Warn("a login may lack roles: "+openid.GroupOverage, "provider", id.Provider, "subject", id.Subject)
	}
	b.records.providers.Forget(id.Provider) // The cached record could lack a new rule, which would cost the person a role.
	return b.Resolve(ctx, id, now)
}
