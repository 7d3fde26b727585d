package account

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/testing/testprovider"
)

// logIn performs the console's login for a member of the given groups.
func (r *rig) logIn(p *testprovider.Provider, provider string, groups ...string) (*Client, error) {
	login, address := r.beginLogin(provider)
	claims := inGroups(groups...)
	claims["exp"] = r.now.Add(time.Hour).Unix()
	return r.FinishLogin(r.t.Context(), login, p.Authorize(r.t, address, claims).Query(), r.now)
}

func (r *rig) ownKey(login *Client, name string) Pair {
	r.t.Helper()
	return must(r.AddOwnKey(r.t.Context(), login, KeySpec{Name: name}, NewSecret()))(r.t)
}

func (r *rig) setDuration(role string, d time.Duration) error {
	return r.roles.Update(r.t.Context(), role, func(r *Role) error { r.MaxDuration = d; return nil })
}

func testKeyLosesGroup(t *testing.T, r *rig) {
	p := r.startProvider("left")
	login := must(r.logIn(p, "left", "r", "w"))(t)
	key := r.ownKey(login, "laptop")
	session := r.issue(r.client(key), SessionRequest{})
	for _, groups := range [][]string{{"r"}, {"r", "w"}} { // The key does not get the role back.
		must(r.logIn(p, "left", groups...))(t)
		wantRights(t, r.client(key), "photos=r")
		wantRights(t, must(r.session(session))(t), "photos=r")
	}
	wantError(t, errorOf(r.logIn(p, "left")), foci.Denied, "no rule")
	wantError(t, errorOf(r.authenticate(key)), ErrWrongSecret, "")
	wantError(t, errorOf(r.session(session)), ErrRevoked, "")
	if keys := must(r.Keys(t.Context(), login.Identity.Owner()))(t); !keys[0].Revoked {
		t.Errorf("the key is listed as %+v", keys[0])
	}
}

func testLoginLosesGroup(t *testing.T, r *rig) {
	ctx, p := t.Context(), r.startProvider("tabs")
	first := must(r.logIn(p, "tabs", "r", "w"))(t)
	link := r.issue(first, SessionRequest{})
	must(r.logIn(p, "tabs", "r"))(t)
	late := r.ownKey(first, "late") // The request of an earlier login can run at the same time as the new login.
	wantRights(t, must(r.logIn(p, "tabs", "r", "w"))(t), "music=w,photos=r,admin")
	wantRights(t, must(r.Resolve(ctx, first.Identity, r.later()))(t), "photos=r")
	wantRights(t, must(r.session(link))(t), "photos=r")
	wantRights(t, r.client(late), "photos=r")

	check(t, r.RemoveKeysOfProvider(ctx, "tabs"))
	if h := must(r.readHistory(ctx, first.Identity.Owner()))(t); h.Held != nil {
		t.Errorf("the history %+v is left", h)
	}
}

// testLoginWithoutHistory checks a login that release 0.5.0 began.
func testLoginWithoutHistory(t *testing.T, r *rig) {
	ctx, p, ends := t.Context(), r.startProvider("prior"), r.now.Add(30*time.Minute).Truncate(time.Second)
	prior := must(r.logIn(p, "prior", "r", "w"))(t).Identity
	check(t, r.historyTable().Delete(ctx, prior.Owner()))
	must(r.ResolveLogin(ctx, prior, ends, r.later()))(t) // The server caches the empty history.
	next := must(r.logIn(p, "prior", "r"))(t)
	if c := must(r.ResolveLogin(ctx, next.Identity, ends, r.now))(t); !c.Expires.Equal(next.Expires) {
		t.Errorf("the recorded login's access ends at %v, want %v", c.Expires, next.Expires)
	}

	login := must(r.ResolveLogin(ctx, prior, ends, r.later()))(t)
	key, link := r.ownKey(login, "laptop"), r.issue(login, SessionRequest{})
	session := r.issue(r.client(key), SessionRequest{})
	r.now = ends
	wantError(t, errorOf(r.authenticate(key)), foci.Denied, "")
	wantError(t, errorOf(r.session(link)), ErrExpired, "")
	wantError(t, errorOf(r.session(session)), ErrExpired, "")
}

// testTokenShowsLostGroup checks that only a token that is comparable to a login takes a role from a key.
func testTokenShowsLostGroup(t *testing.T, r *rig) {
	p := r.startProvider("shown")
	r.changeProvider("shown", func(p *openid.Provider) { p.Audiences = []string{"s3"} })
	key := r.ownKey(must(r.logIn(p, "shown", "r", "w"))(t), "laptop")
	exchange := func(claim string, value any) {
		claims := inGroups("r")
		claims["iat"] = r.later().Unix()
		claims[claim] = value
		_, _ = r.person(p.Token(claims)) // A token without groups gets no role.
	}
	for claim, value := range map[string]any{"groups": nil, "aud": "s3", "azp": "wiki", "iat": r.now.Add(-time.Minute).Unix()} {
		exchange(claim, value)
		wantRights(t, r.client(key), "music=w,photos=r")
	}
	exchange("azp", testprovider.ClientID)
	wantRights(t, r.client(key), "photos=r")
}

func testLongerDuration(t *testing.T, r *rig) {
	ctx, p := t.Context(), r.startProvider("raise")
	login := must(r.logIn(p, "raise", "r", "w"))(t)
	key, session := r.ownKey(login, "laptop"), r.issue(login, SessionRequest{Role: "raise-r", Duration: 2 * time.Hour})
	check(t, r.setDuration("raise-w", 3*time.Hour))
	wantRights(t, r.client(key), "music=w,photos=r")
	r.now = r.now.Add(time.Hour)
	wantRights(t, r.client(key), "photos=r")
	wantRights(t, must(r.Resolve(ctx, login.Identity, r.now))(t), "photos=r")
	must(r.session(session))(t)

	for _, d := range []time.Duration{MinDuration, 2 * time.Hour, 4 * time.Hour} {
		check(t, r.setDuration("raise-r", d))
		wantError(t, errorOf(r.session(session)), ErrExpired, "")
		wantError(t, errorOf(r.authenticate(key)), foci.Denied, "")
		wantError(t, errorOf(r.Resolve(ctx, login.Identity, r.now)), ErrExpired, "")
	}
	if again := must(r.logIn(p, "raise", "r"))(t); again.Expires.Unix() != r.now.Add(4*time.Hour).Unix() {
		t.Errorf("a new login lasts %v", again.Expires.Sub(r.now))
	}

	user := r.client(r.addUser("rita", ""))
	check(t, r.roles.Add(ctx, Role{Name: "raise-user", Users: []string{"rita"}}))
	assumed := r.issue(user, SessionRequest{Role: "raise-user"})
	check(t, r.setDuration("raise-user", MinDuration))
	check(t, r.setDuration("raise-user", DefaultRoleDuration))
	must(r.session(assumed))(t)
	r.now = r.now.Add(MinDuration)
	wantError(t, errorOf(r.session(assumed)), ErrExpired, "")
}

func testUnblock(t *testing.T, r *rig) {
	ctx, p := t.Context(), r.startProvider("back")
	other := must(r.person(p.Token(testprovider.Claims{"sub": "bob", "groups": "r"})))(t)
	for name, blocked := range map[string]string{"subject": "alice", "again": "alice", "email": "Alice@Example.com"} {
		login := must(r.logIn(p, "back", "r"))(t)
		key, session := r.ownKey(login, name), r.issue(login, SessionRequest{})
		r.client(key)
		r.changeProvider("back", func(p *openid.Provider) { p.Blocked = []string{blocked} })
		r.changeProvider("back", func(p *openid.Provider) { p.Blocked = nil })
		wantError(t, errorOf(r.session(session)), ErrRevoked, "blocked")
		wantError(t, errorOf(r.Resolve(ctx, login.Identity, r.now)), ErrRevoked, "blocked")
		wantError(t, errorOf(r.authenticate(key)), ErrWrongSecret, "")
	}
	must(r.Resolve(ctx, other.Identity, r.now))(t)
}
