package portal

import (
	"net/http"
	"testing"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/accesslog"
)

// loginWithNewKey gives a user the named key "app", and logs in with that key.
func (s *site) loginWithNewKey(t *testing.T, user string) *browser {
	key := must(s.users.AddKey(t.Context(), user, account.KeySpec{Name: "app"}, account.NewSecret()))
	return s.browser(t).loginWith(key.AccessKey, key.SecretKey)
}

func testRevokeAllKeys(t *testing.T, s *site) {
	s.addUser(t, "ada", "admin")
	s.addUser(t, "ann", "*=rw")
	admin, own, app := s.browser(t).login("ada"), s.browser(t).login("ann"), s.loginWithNewKey(t, "ann")
	rotate := func(pairs ...string) response {
		defer s.expireCaches()
		return admin.submit("/users/user", "/users/rotate", "ann", pairs...)
	}
	rotate("revoke", "on").want(http.StatusOK, "All earlier keys are revoked")
	own.wantNoSession()
	app.wantNoSession()
	admin.get("/users/user?name=ann").want(http.StatusOK, "No named keys")

	app = s.loginWithNewKey(t, "ann")
	rotate("revoke", "some").want(http.StatusBadRequest)
	secret := rotate("revoke", "secret").find(`id="secret-key"[^>]*>([^<]+)`)
	own = s.browser(t).loginWith("ann", secret)
	rotate().want(http.StatusOK, "previous key stops working at 2")
	admin.get("/users/user?name=ann").want(http.StatusOK, "Valid until 2")
	own.wantSession()
	rotate("revoke", "secret").want(http.StatusOK, "Named keys stay valid")
	own.wantNoSession()
	app.wantSession()
}

func testRulesOfRemovedKey(t *testing.T, s *site) {
	ctx := t.Context()
	s.addUser(t, "lea", "*=rw")
	s.put(t, "logged", "a", "a")
	check(t, accesslog.Set(ctx, s.admin, "logged", accesslog.Setting{TargetBucket: "logged"}, "lea"))
	check(t, accesslog.EditOwner(ctx, s.admin, "logged", func(o *job.Owner) { o.KeyName = "app" }))
	own := s.browser(t).login("lea")
	for _, option := range [][]string{nil, {"option", "on"}} {
		must(s.users.AddKey(ctx, "lea", account.KeySpec{Name: "app"}, account.NewSecret()))
		own.post("/keys/remove", "key", "app").want(http.StatusOK, "the access log of bucket logged", `name="option"`)
		own.post("/keys/remove", append(option, "key", "app", "confirmed", "yes")...).wantRedirect("/keys")
		if log := must(accesslog.Get(ctx, s.admin, "logged")); (log == nil) != (option != nil) {
			t.Errorf("the form %q leaves the log %+v", option, log)
		}
	}
}

func testDisableKey(t *testing.T, s *site) {
	s.addUser(t, "ada", "admin")
	s.addUser(t, "ann", "*=rw")
	admin, own, app := s.browser(t).login("ada"), s.browser(t).login("ann"), s.loginWithNewKey(t, "ann")
	form := []string{"key", "app", "confirmed", "yes"}
	own.post("/users/disable-key?name=ann", form...).want(http.StatusForbidden)
	app.post("/keys/disable", form...).want(http.StatusForbidden)
	admin.post("/keys/disable", form...).want(http.StatusNotFound)
	for b, page := range map[*browser]string{admin: "/users/user?name=ann", own: "/keys"} {
		thief := s.browser(t).steal(app)
		b.post(b.get(page).find(`action="([^"]*disable[^"]*)"[^\n]*name="key"`), form...).wantRedirect(page)
		s.expireCaches()
		thief.wantNoSession()
		b.post(b.get(page).want(http.StatusOK, "Disabled").find(`action="([^"]*enable[^"]*)"[^\n]*name="key"`), form...).wantRedirect(page)
		s.expireCaches()
		app.wantSession()
	}
}
