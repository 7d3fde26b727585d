package account

import (
	"bytes"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/testprovider"
)

const month = 30 * 24 * time.Hour

func (r *rig) setKeyDuration(role string, d time.Duration) error {
	return r.roles.Update(r.t.Context(), role, func(r *Role) error { r.MaxKeyDuration = d; return nil })
}

func wantEnd(t *testing.T, what string, end time.Time, start int64, want time.Duration) {
	t.Helper()
	if got := end.Sub(time.Unix(start, 0)); got != want {
		t.Errorf("%s lasts %v, want %v", what, got, want)
	}
}

func testLongerKeys(t *testing.T, r *rig) {
	ctx, p := t.Context(), r.startProvider("long")
	check(t, r.setKeyDuration("long-r", month))
	check(t, r.setKeyDuration("long-w", 24*time.Hour))
	login := must(r.logIn(p, "long", "r", "w"))(t)
	since, key := login.Identity.Since, r.ownKey(login, "laptop")
	wantEnd(t, "the login", login.Expires, since, 2*time.Hour)
	wantError(t, errorOf(r.AddOwnKey(ctx, login, KeySpec{Name: "long", Expires: r.now.Add(month + time.Second)}, NewSecret())), foci.Invalid, "cannot outlive")

	// A login whose roles are not in the history cannot create a long key.
	check(t, r.historyTable().Delete(ctx, login.Identity.Owner()))
	untracked := must(r.ResolveLogin(ctx, login.Identity, r.now.Add(12*time.Hour), r.later()))(t)
	wantEnd(t, "the key of an untracked login", untracked.KeyLimit(), since, 2*time.Hour)

	r.now = r.now.Add(3 * time.Hour)
	wantError(t, errorOf(r.Resolve(ctx, login.Identity, r.now)), ErrExpired, "")
	wantRights(t, r.client(key), "music=w,photos=r")
	wantError(t, errorOf(r.Issue(ctx, r.client(key), SessionRequest{Duration: 3 * time.Hour}, r.now)), foci.Invalid, "out of range")
	session := r.issue(r.client(key), SessionRequest{Duration: 2 * time.Hour})
	wantEnd(t, "the key's session", session.Expires, r.now.Unix(), time.Hour)
	check(t, r.setDuration("long-w", MinDuration))
	r.now = r.now.Add(MinDuration)
	wantRights(t, must(r.session(session))(t), "photos=r")
	wantRights(t, r.client(key), "music=w,photos=r")
	wantEnd(t, "the listed key", must(r.Keys(ctx, login.Identity.Owner()))(t)[0].Expires, since, month)

	r.now = r.now.Add(24 * time.Hour)
	wantRights(t, r.client(key), "photos=r")
	r.now = r.now.Add(month)
	wantError(t, errorOf(r.authenticate(key)), foci.Denied, "")
}

func testShorterKeys(t *testing.T, r *rig) {
	ctx, p := t.Context(), r.startProvider("short")
	wantError(t, r.setKeyDuration("short-r", time.Minute), foci.Invalid, "out of range")
	check(t, r.setKeyDuration("short-r", 30*time.Minute))
	if record := r.readRecord(reserved.Roles + "short-r"); !bytes.Contains(record, []byte(`"max_seconds":1800`)) {
		t.Errorf("release 0.5.0 would not apply the shorter duration: %s", record)
	}
	login := must(r.logIn(p, "short", "r"))(t)
	wantEnd(t, "the login", login.Expires, login.Identity.Since, 2*time.Hour)
	wantEnd(t, "the key", r.client(r.ownKey(login, "laptop")).Expires, login.Identity.Since, 30*time.Minute)

	old := login.Identity
	old.Since -= 3600
	wantError(t, errorOf(r.AddOwnKey(ctx, must(r.Resolve(ctx, old, r.now))(t), KeySpec{Name: "late"}, NewSecret())), foci.Invalid, "log in again")
}

// testRaisedKeyDuration checks that a longer duration does not bring back a key that a shorter duration has ended.
func testRaisedKeyDuration(t *testing.T, r *rig) {
	p := r.startProvider("again")
	check(t, r.setKeyDuration("again-r", month))
	key := r.ownKey(must(r.logIn(p, "again", "r"))(t), "laptop")
	check(t, r.setDuration("again-r", 3*time.Hour))
	r.now = r.now.Add(4 * time.Hour)
	wantRights(t, r.client(key), "photos=r")
	for _, d := range []time.Duration{0, month, 2 * month} {
		check(t, r.setKeyDuration("again-r", d))
		wantError(t, errorOf(r.authenticate(key)), foci.Denied, "")
	}
}

func domainRule(role string) openid.Rule {
	return openid.Rule{Role: role, Claims: []openid.Match{{Claim: "email", Value: "*@example.com"}}}
}

func testEmailDomain(t *testing.T, r *rig) {
	p := r.startProvider("mail")
	r.changeProvider("mail", func(p *openid.Provider) { p.Rules = []openid.Rule{domainRule("mail-r")} })
	login := must(r.person(p.Token(testprovider.Claims{"email": "ann@example.com", "email_verified": true})))(t)
	wantError(t, errorOf(r.person(p.Token(testprovider.Claims{"sub": "bob", "email": "bob@example.com"}))), foci.Denied, "no rule")
	r.changeProvider("mail", func(p *openid.Provider) { p.NameClaim = "name" })
	wantRights(t, must(r.Resolve(t.Context(), login.Identity, r.later()))(t), "photos=r")
}
