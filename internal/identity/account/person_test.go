package account

import (
	"bytes"
	"context"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/testprovider"
	"github.com/foci-store/foci/internal/transport/auth"
)

// startProvider registers a provider that gives the role NAME-r to the group r for two hours, and the role NAME-w to the
// group w for one hour.
func (r *rig) startProvider(name string) *testprovider.Provider {
	p := testprovider.Start(r.t)
	check(r.t, r.roles.Add(r.t.Context(), Role{Name: name + "-r", Rights: "photos=r", MaxDuration: 2 * time.Hour}))
	check(r.t, r.roles.Add(r.t.Context(), Role{Name: name + "-w", Rights: "music=w,admin", MaxDuration: time.Hour}))
	p.Register(r.t, r.Session, name, testprovider.Group("r", name+"-r"), testprovider.Group("w", name+"-w"), testprovider.Group("x", "missing"))
	// A later provider may get the same port, and thus the same issuer.
	r.t.Cleanup(func() { check(r.t, r.providers.Remove(context.Background(), name)) })
	return p
}

// Release 0.8.0 left only the provider's rule of a removed role.
func testRoleRemovedWithoutMark(t *testing.T, r *rig) {
	r.startProvider("unmarked")
	check(t, r.roles.table().Delete(t.Context(), "unmarked-r"))
	wantError(t, r.roles.Add(t.Context(), Role{Name: "unmarked-r"}), ErrRemovedName, "removed role")
}

func inGroups(groups ...string) testprovider.Claims {
	return testprovider.Claims{"groups": groups, "sub": "alice", "email": "alice@example.com"}
}

func (r *rig) person(token string) (*Client, error) {
	c, _, err := r.WebIdentity(r.t.Context(), token, r.later())
	return c, err
}

func (r *rig) changeProvider(name string, change func(*openid.Provider)) {
	check(r.t, r.providers.Update(r.t.Context(), name, openid.Secrets{}, func(p *openid.Provider) error { change(p); return nil }))
}

func testWebIdentity(t *testing.T, r *rig) {
	ctx, p := t.Context(), r.startProvider("web")
	for _, claims := range []testprovider.Claims{inGroups(), inGroups("x", "other")} {
		_, err := r.person(p.Token(claims))
		if refused, ok := errors.AsType[*NoRoleError](err); !ok || refused.Person != "alice@example.com" || foci.KindOf(err) != foci.Denied {
			t.Errorf("a token without a role: got %v", err)
		}
	}
	reader, both := must(r.person(p.Token(inGroups("r"))))(t), must(r.person(p.Token(inGroups("r", "w"))))(t)
	wantRights(t, both, "music=w,photos=r,admin")
	wantRights(t, r.issue(both, SessionRequest{Role: "web-r"}).Client, "photos=r")
	wantError(t, errorOf(r.Issue(ctx, reader, SessionRequest{Role: "web-w"}, r.now)), foci.Denied, "may not assume")
	all := r.issue(both, SessionRequest{Duration: 2 * time.Hour})
	if want := time.Unix(both.Identity.Since, 0).Add(time.Hour); !all.Expires.Equal(want) {
		t.Errorf("the session claims to last until %v, and its shorter role until %v", all.Expires, want)
	}
	wantError(t, errorOf(r.Issue(ctx, all.Client, SessionRequest{Role: "web-r"}, r.now)), foci.Denied, "cannot assume")

	owner := both.Identity.Owner()
	if both.UserName() != "" || reader.UserName() != "" || both.Principal() != rights.Client(owner) || reader.Principal() != both.Principal() || auth.CheckName(owner) != nil {
		t.Errorf("the person has the names %q and %q, and the principal %q", both.Name, reader.Name, both.Principal())
	}
	wantError(t, r.Add(ctx, owner, rights.Data(), NewSecret()), foci.Invalid, "reserved")
	wantError(t, errorOf(r.Directory.Find(ctx, owner, r.now)), foci.Denied, "")

	p.SetDown(true)
	r = r.server(t, r.key)
	r.now = r.now.Add(time.Hour)
	wantError(t, errorOf(r.session(all)), ErrExpired, "")
	wantRights(t, must(r.Resolve(ctx, both.Identity, r.now))(t), "photos=r")
	wantError(t, errorOf(r.Resolve(ctx, both.Identity, r.now.Add(time.Hour))), ErrExpired, "")
}

func testRevokedPerson(t *testing.T, r *rig) {
	ctx, p := t.Context(), r.startProvider("gone")
	rule := testprovider.Group("r", "gone-r")
	for name, step := range map[string]struct{ revoke, addAgain func() }{
		"block": {revoke: func() { r.changeProvider("gone", func(p *openid.Provider) { p.Blocked = []string{"alice"} }) }},
		"email": {revoke: func() {
			r.changeProvider("gone", func(p *openid.Provider) { p.Blocked = []string{"Alice@Example.com"} })
		}},
		"rule": {
			func() { r.changeProvider("gone", func(p *openid.Provider) { p.Rules = nil }) },
			func() { r.changeProvider("gone", func(p *openid.Provider) { p.Rules = []openid.Rule{rule} }) },
		},
		"role":     {func() { check(t, r.roles.Remove(ctx, "gone-r")) }, func() { check(t, r.roles.TakeOver(ctx, Role{Name: "gone-r"})) }},
		"provider": {func() { check(t, r.providers.Remove(ctx, "gone")) }, func() { p.Register(t, r.Session, "gone", rule) }},
	} {
		r.changeProvider("gone", func(p *openid.Provider) { p.Blocked = nil })
		login := must(r.person(p.Token(inGroups("r"))))(t)
		session, key := r.issue(login, SessionRequest{}), must(r.AddOwnKey(ctx, login, KeySpec{Name: name}, NewSecret()))(t)
		r.client(key)
		step.revoke()
		wantError(t, errorOf(r.person(p.Token(inGroups("r")))), foci.Denied, map[string]string{"block": "has blocked", "rule": "no rule"}[name])
		for _, then := range []func(){func() {}, step.addAgain} {
			if then != nil {
				then()
			}
			wantError(t, errorOf(r.session(session)), ErrRevoked, "")
			wantError(t, errorOf(r.Resolve(ctx, login.Identity, r.now)), ErrRevoked, "")
			wantError(t, errorOf(r.authenticate(key)), ErrWrongSecret, "")
		}
	}
}

func testPersonsKey(t *testing.T, r *rig) {
	ctx, p := t.Context(), r.startProvider("own")
	login := must(r.person(p.Token(inGroups("r", "w"))))(t)
	wantError(t, errorOf(r.AddOwnKey(ctx, login, KeySpec{Name: "long", Expires: login.Expires.Add(time.Second)}, NewSecret())), foci.Invalid, "cannot outlive")
	key := must(r.AddOwnKey(ctx, login, KeySpec{Name: "laptop"}, NewSecret()))(t)
	c := r.client(key)
	wantRights(t, c, "music=w,photos=r")
	if keys := must(r.Keys(ctx, login.Identity.Owner()))(t); len(keys) != 1 || !keys[0].Expires.Equal(login.Expires) || keys[0].Subject != "alice" || c.MayManageKeys() {
		t.Errorf("the person has the keys %+v", keys)
	}
	check(t, r.roles.Update(ctx, "own-r", func(r *Role) error { r.MaxDuration = MaxRoleDuration; return nil }))
	wantError(t, errorOf(r.Directory.Find(ctx, key.AccessKey, login.Expires)), ErrExpired, "")
	check(t, r.RemoveKeysOfProvider(ctx, "own"))
	if keys := must(r.Keys(ctx, login.Identity.Owner()))(t); len(keys) > 0 {
		t.Errorf("the keys %+v are left", keys)
	}
}

// testListedKeys checks that the list of a person's keys follows the person's roles.
func testListedKeys(t *testing.T, r *rig) {
	ctx, p := t.Context(), r.startProvider("list")
	r.now = r.now.Add(-30 * time.Minute)
	login := must(r.person(p.Token(inGroups("r", "w"))))(t)
	must(r.AddOwnKey(ctx, login, KeySpec{Name: "laptop"}, NewSecret()))(t)
	want := func(lasts time.Duration, revoked bool) {
		t.Helper()
		if k := must(r.Keys(ctx, login.Identity.Owner()))(t)[0]; k.Revoked != revoked || !k.Expires.Equal(time.Unix(login.Identity.Since, 0).Add(lasts)) {
			t.Errorf("the key is listed with the expiry %v and revoked=%v, want %v after the login and %v", k.Expires, k.Revoked, lasts, revoked)
		}
	}
	want(2*time.Hour, false)
	check(t, r.roles.Remove(ctx, "list-r"))
	want(time.Hour, false)
	check(t, r.roles.Update(ctx, "list-w", func(r *Role) error { r.MaxDuration = MinDuration; return nil }))
	want(MinDuration, false)
	r.changeProvider("list", func(p *openid.Provider) { p.Rules = nil })
	want(2*time.Hour, true)
}

func (r *rig) beginLogin(provider string) (openid.Login, string) {
	login, address, err := r.BeginLogin(r.t.Context(), provider, "http://localhost/callback", r.later())
	check(r.t, err)
	return login, address
}

func testCodeFlow(t *testing.T, r *rig) {
	ctx, p := t.Context(), r.startProvider("flow")
	login, address := r.beginLogin("flow")
	query := p.Authorize(t, address, inGroups("r")).Query()
	wantRights(t, must(r.server(t, r.key).FinishLogin(ctx, login, query, r.now))(t), "photos=r")
	wantError(t, errorOf(r.FinishLogin(ctx, login, query, r.now)), openid.ErrInvalid, "invalid_grant")
	if bytes.Contains(r.readRecord(reserved.Providers+"flow"), []byte(testprovider.ClientSecret)) {
		t.Error("the record has the client secret in plain text")
	}
	for want, spoil := range map[string]func(*openid.Login, url.Values){
		"another login":      func(_ *openid.Login, q url.Values) { q.Set("state", "other") },
		"response belongs":   func(l *openid.Login, q url.Values) { l.State = ""; q.Del("state") },
		"access_denied":      func(_ *openid.Login, q url.Values) { q.Set("error", "access_denied") },
		"other issuer":       func(_ *openid.Login, q url.Values) { q.Set("iss", "https://other.example") },
		"invalid_grant":      func(l *openid.Login, _ url.Values) { l.Verifier += "x" },
		"nonce":              func(l *openid.Login, _ url.Values) { l.Nonce += "x" },
		"took more than 10m": func(l *openid.Login, _ url.Values) { l.Began = l.Began.Add(-openid.LoginTimeout - 1) },
	} {
		login, address := r.beginLogin("flow")
		query := p.Authorize(t, address, inGroups("r")).Query()
		spoil(&login, query)
		wantError(t, errorOf(r.FinishLogin(ctx, login, query, r.now)), foci.Denied, want)
	}
	login, address = r.beginLogin("flow")
	claims := testprovider.Claims{"groups": "r", "nonce": login.Nonce}
	forOther := testprovider.BadToken{Token: p.Token(testprovider.Claims{"groups": "r", "nonce": login.Nonce, "azp": "other"}), Reason: "another client"}
	for _, bad := range append(p.BadTokens(claims), forOther) {
		query := p.AuthorizeWith(t, address, func(string) string { return bad.Token }).Query()
		wantError(t, errorOf(r.FinishLogin(ctx, login, query, r.now)), foci.Denied, bad.Reason)
	}
	p.SetDown(true)
	wantError(t, errorOf(r.FinishLogin(ctx, login, p.Authorize(t, address, claims).Query(), r.now)), openid.ErrUnavailable, "503")
}

func testUserInfo(t *testing.T, r *rig) {
	p := r.startProvider("info")
	r.changeProvider("info", func(p *openid.Provider) { p.UserInfo = true })
	logIn := func(subject string) (*Client, error) {
		login, address := r.beginLogin("info")
		return r.FinishLogin(t.Context(), login, p.Authorize(t, address, testprovider.Claims{"sub": subject}).Query(), r.now)
	}
	p.SetUserInfo(inGroups("r"))
	wantRights(t, must(logIn("alice"))(t), "photos=r")
	wantError(t, errorOf(logIn("bob")), openid.ErrInvalid, "another subject")
}

// testKubernetes imitates an API server: its keys need a CA and a bearer token, and discovery names an internal address.
func testKubernetes(t *testing.T, r *rig) {
	ctx, p := t.Context(), testprovider.StartTLS(t)
	p.RequireBearer("reader-token")
	check(t, r.roles.Add(ctx, Role{Name: "spark", Rights: "lake=rw"}))
	definition := openid.Provider{
		Name: "k8s", Issuer: p.Issuer() + "/internal", JWKS: p.Issuer() + "/keys", CA: p.CA(), Audiences: []string{"foci"},
		Rules: []openid.Rule{{Role: "spark", Claims: []openid.Match{{Claim: "kubernetes.io.namespace", Value: "spark"}}}},
	}
	check(t, r.providers.Add(ctx, definition, openid.Secrets{}))
	token := p.Token(testprovider.Claims{"iss": definition.Issuer, "sub": "system:serviceaccount:spark:driver", "kubernetes.io": testprovider.Claims{"namespace": "spark"}})
	wantError(t, errorOf(r.person(token)), openid.ErrUnavailable, "401")
	check(t, r.providers.Update(ctx, "k8s", openid.Secrets{BearerToken: new("reader-token")}, func(*openid.Provider) error { return nil }))
	wantRights(t, must(r.person(token))(t), "lake=rw")
	wantError(t, errorOf(r.server(t, auth.Key{2}).person(token)), openid.ErrUnavailable, "foci doctor")
	if names := must(r.LoginProviders(ctx, r.now))(t); strings.Contains(strings.Join(names, " "), "k8s") {
		t.Errorf("a provider without a client ID is offered for logins: %q", names)
	}
	definition.Name = "twin"
	wantError(t, r.providers.Add(ctx, definition, openid.Secrets{}), foci.Invalid, "same issuer and audience")
}
