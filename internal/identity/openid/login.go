package openid

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/foci-store/foci"
)

// LoginTimeout is the time that a person has for a login at the provider.
const LoginTimeout = 10 * time.Minute

// Login is a login that has begun. The caller must bind it to the browser, and keep it from being changed.
type Login struct {
	Provider    string    `json:"provider"`
	State       string    `json:"state"`
	Nonce       string    `json:"nonce"`
	Verifier    string    `json:"verifier"` // Verifier is the secret of PKCE.
	RedirectURL string    `json:"redirect_url"`
	Began       time.Time `json:"began"`
}

// checkEndpoints fails unless all endpoints that a login uses are on registered hosts.
func (p *Provider) checkEndpoints(discovery *oidc.Provider) error {
	endpoints := []string{discovery.Endpoint().AuthURL, discovery.Endpoint().TokenURL}
	if p.UserInfo {
		endpoints = append(endpoints, discovery.UserInfoEndpoint())
	}
	for _, endpoint := range endpoints {
		u, err := url.Parse(endpoint)
		if err != nil || endpoint == "" {
			return errors.New("the discovery document lacks an endpoint that a login needs")
		}
		if err := p.checkRegistered(u); err != nil {
			return err
		}
	}
	return p.checkPublic(discovery.Endpoint().AuthURL)
}

// loginConfig returns the provider's OAuth 2.0 settings without the client secret, and its discovery document.
func (v *Verifier) loginConfig(ctx context.Context, p *Provider, l *Login, now time.Time) (*oauth2.Config, *oidc.Provider, error) {
	if p.ClientID == "" {
		return nil, nil, p.fail(foci.Invalid, "the provider has no client ID, so it cannot be used for a login", "set one", "foci provider set "+p.Name+" --client-id ID")
	}
	d := v.documents(ctx, p, now, func(d *published) bool { return d.discovery != nil })
	if d.discovery == nil {
		return nil, nil, p.unavailable(cmp.Or(d.err, errNoResponse))
	}
	if err := p.checkEndpoints(d.discovery); err != nil {
		return nil, nil, p.unavailable(err)
	}
	scopes := slices.DeleteFunc(slices.Clone(p.Scopes), func(s string) bool { return s == oidc.ScopeOpenID })
	if len(p.Scopes) == 0 {
		scopes = []string{oidc.ScopeProfile, oidc.ScopeEmail}
	}
	config := &oauth2.Config{ClientID: p.ClientID, Endpoint: d.discovery.Endpoint(), RedirectURL: l.RedirectURL, Scopes: append([]string{oidc.ScopeOpenID}, scopes...)}
	return config, d.discovery, nil
}

// BeginLogin starts the authorization code flow. It returns the address to which the browser must go.
func (v *Verifier) BeginLogin(ctx context.Context, p *Provider, redirectURL string, now time.Time) (Login, string, error) {
	l := Login{Provider: p.Name, State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), RedirectURL: redirectURL, Began: now.UTC()}
	config, _, err := v.loginConfig(ctx, p, &l, now)
	if err != nil {
		return Login{}, "", err
	}
	return l, config.AuthCodeURL(l.State, oidc.Nonce(l.Nonce), oauth2.S256ChallengeOption(l.Verifier)), nil
}

// equal compares two values in constant time. An empty value equals nothing.
func equal(a, b string) bool { return a != "" && subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// checkCallback checks the query with which the browser has returned.
func (l *Login) checkCallback(p *Provider, query url.Values, now time.Time) error {
	switch {
	case l.Provider != p.Name || !equal(l.State, query.Get("state")):
		return invalid("the response belongs to another login; log in again")
	case now.Sub(l.Began) > LoginTimeout:
		return foci.Errorf(foci.Denied, "%w: the login took more than %v; log in again", ErrExpired, LoginTimeout)
	case query.Has("iss") && query.Get("iss") != p.Issuer:
		return invalid("the response comes from the other issuer %q", foci.Clip(query.Get("iss")))
	case query.Has("error"):
		return invalid("the provider reports the error %q", foci.Clip(query.Get("error")))
	case query.Get("code") == "" || len(query.Get("code")) > MaxToken:
		return invalid("the response has no valid authorization code")
	}
	return nil
}

// FinishLogin exchanges the code in the callback's query for an ID token, verifies the token, and applies the
// provider's rules.
func (v *Verifier) FinishLogin(ctx context.Context, p *Provider, l Login, query url.Values, now time.Time) (*Person, error) {
	if err := l.checkCallback(p, query, now); err != nil {
		return nil, err
	}
	config, discovery, err := v.loginConfig(ctx, p, &l, now)
	if err != nil {
		return nil, err
	}
	if config.ClientSecret, err = v.store.open(ctx, v.keys, p, clientSecret, p.sealed.ClientSecret); err != nil {
		return nil, err
	}
	config.Endpoint.AuthStyle = authStyle(discovery, config.ClientSecret != "")
	ctx = oidc.ClientContext(ctx, p.httpClient(v.network, ""))
	tokens, err := config.Exchange(ctx, query.Get("code"), oauth2.VerifierOption(l.Verifier))
	if err != nil {
		return nil, p.exchangeError(err)
	}
	raw, _ := tokens.Extra("id_token").(string)
	t, err := parseToken(raw)
	if err != nil {
		return nil, err
	}
	if t.Issuer != p.Issuer {
		return nil, invalid("it has the other issuer %q", foci.Clip(t.Issuer))
	}
	verified, c, err := v.verify(ctx, p, t, p.ClientID, now)
	switch {
	case err != nil:
		return nil, err
	case !equal(l.Nonce, verified.Nonce):
		return nil, p.refuse(c, invalid("its nonce belongs to another login"))
	case c.hasOtherParty(p.ClientID):
		return nil, p.refuse(c, invalid("it was issued to another client"))
	}
	if p.UserInfo {
		if c, err = p.addUserInfo(ctx, discovery, tokens, verified.Subject, c); err != nil {
			return nil, err
		}
	}
	return p.loginPerson(verified.Subject, c, now), nil
}

// authStyle chooses how the client authenticates itself to the token endpoint. If the provider supports several
// methods, a client may still be registered for only one, so the library tries both.
func authStyle(discovery *oidc.Provider, hasSecret bool) oauth2.AuthStyle {
	var supported struct {
		Methods []string `json:"token_endpoint_auth_methods_supported"`
	}
	_ = discovery.Claims(&supported) // A malformed list counts as absent.
	switch post := slices.Contains(supported.Methods, "client_secret_post"); {
	case !hasSecret, post && !slices.Contains(supported.Methods, "client_secret_basic"):
		return oauth2.AuthStyleInParams
	case post:
		return oauth2.AuthStyleAutoDetect
	}
	return oauth2.AuthStyleInHeader
}

// exchangeError describes a failed request to the token endpoint without the response's body.
func (p *Provider) exchangeError(err error) error {
	refusal, ok := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case !ok:
		return p.unavailable(err)
	case refusal.Response.StatusCode >= http.StatusInternalServerError:
		return p.unavailable(fmt.Errorf("the token endpoint responds with HTTP status %d", refusal.Response.StatusCode))
	case refusal.ErrorCode == "":
		return invalid("the provider refuses the authorization code or the client secret, with HTTP status %d", refusal.Response.StatusCode)
	}
	return invalid("the provider refuses the authorization code or the client secret, with HTTP status %d and the error %q", refusal.Response.StatusCode, foci.Clip(refusal.ErrorCode))
}

// addUserInfo returns the claims of the UserInfo endpoint together with the claims of the ID token, which take precedence.
func (p *Provider) addUserInfo(ctx context.Context, discovery *oidc.Provider, tokens *oauth2.Token, subject string, c claims) (claims, error) {
	info, err := discovery.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
	var text json.RawMessage
	if err == nil {
		err = info.Claims(&text)
	}
	if err != nil {
		return nil, p.unavailable(fmt.Errorf("cannot get the UserInfo claims: %w", err))
	}
	if info.Subject != subject {
		return nil, p.refuse(c, invalid("the UserInfo claims belong to another subject"))
	}
	return c.with(decodeClaims(text)), nil
}

// with merges the claims of c and the claims of its argument. The claims of c take precedence.
func (c claims) with(more claims) claims {
	all := maps.Clone(more)
	maps.Copy(all, c)
	if address := all.verifiedEmail(); address != "" && address != c.verifiedEmail() && address != more.verifiedEmail() {
		delete(all, "email_verified") // The claim refers to another address.
	}
	return all
}
