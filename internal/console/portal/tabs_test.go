package portal

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testprovider"
)

// tab returns another tab of the browser, which shares the cookies but has its own page.
func (b *browser) tab() *browser {
	other := *b
	return &other
}

// wantForms checks that the page of each tab can send a form and a script's request.
func wantForms(bucket string, tabs ...*browser) {
	for _, b := range tabs {
		token := b.csrf
		b.do("POST", "/buckets/upload?name="+token+"&bucket="+bucket, strings.NewReader("a"), "X-CSRF-Token", token).want(http.StatusOK, "Uploaded")
		b.tab().post("/keys", "name", token).want(http.StatusOK, "Created the key")
	}
}

func testTabsWithKeys(t *testing.T, s *site) {
	s.addUser(t, "tabby", "tabby=rw")
	s.addUser(t, "tom", "")
	first := s.browser(t).login("tabby")
	earliest := s.browser(t).steal(first)
	second := first.tab().login("tabby")
	// The third tab has sent its login before the others got their cookies, and gets its response last.
	third := first.tab().steal(s.browser(t).login("tabby"))
	wantForms("tabby", first, second, third)

	other := s.browser(t).steal(first).login("tom")
	other.post("/keys", "name", "wrong", "csrf", first.csrf).want(http.StatusForbidden, "CSRF")

	first.post("/logout").wantRedirect("/login")
	third.wantNoSession()
	earliest.wantNoSession()
	second.tab().login("tabby")
	second.post("/keys", "name", "late").want(http.StatusUnauthorized, "Nothing was changed")
}

func testTabsWithProvider(t *testing.T, s *site) {
	p, claims := testprovider.Start(t), testprovider.Claims{"groups": "tabs"}
	check(t, account.Roles{Session: s.admin}.Add(t.Context(), account.Role{Name: "tabs", Rights: "tabs=rw"}))
	p.Register(t, s.admin, "tabs", testprovider.Group("tabs", "tabs"))
	s.expireCaches()
	first := s.browser(t)
	for range testmain.Size(15, 30) {
		first.beginLogin("tabs")
	}
	if n := len(first.cookies()); n > 12 {
		t.Errorf("abandoned logins have left %d cookies", n)
	}
	tabs, callbacks := []*browser{first, first.tab()}, []*url.URL(nil)
	for _, b := range tabs {
		callbacks = append(callbacks, p.Authorize(t, b.beginLogin("tabs"), claims))
	}
	for i, b := range tabs {
		b.get(callbacks[i].RequestURI()).wantRedirect("/buckets")
		b.wantSession()
	}
	wantForms("tabs", tabs...)
	first.get(callbacks[0].RequestURI()).want(http.StatusUnauthorized, "has not started a login")
}

func testRefusedClaims(t *testing.T, s *site) {
	p := testprovider.Start(t)
	p.Register(t, s.admin, "claims", testprovider.Group("analytics", "analysts"))
	s.expireCaches()
	refuse := func(c testprovider.Claims) response {
		b := s.browser(t)
		return b.get(p.Authorize(t, b.beginLogin("claims"), c).RequestURI()).want(http.StatusUnauthorized, "no rule")
	}
	refuse(testprovider.Claims{"groups": []string{"/analytics"}}).wantNot("/analytics", "overage")
	s.awaitAudit(t, `"event":"denied"`, `"provider":"claims"`, `"groups=/analytics"`)
	refuse(testprovider.GroupOverage()).want(http.StatusUnauthorized, "group overage")
	s.awaitAudit(t, `"event":"denied"`, "group overage", `"_claim_names.groups=src1"`)
}

func testLoginWithLongKey(t *testing.T, s *site) {
	p := testprovider.Start(t)
	check(t, account.Roles{Session: s.admin}.Add(t.Context(), account.Role{Name: "lasting", MaxDuration: account.MinDuration, MaxKeyDuration: 30 * 24 * time.Hour}))
	p.Register(t, s.admin, "lasting", testprovider.Group("lasting", "lasting"))
	s.expireCaches()
	person := s.browser(t).loginAt(p, "lasting", "kim", "lasting")
	person.post("/keys", "name", "long", "expires", "31d").want(http.StatusBadRequest, "cannot outlive")
	created := person.post("/keys", "name", "laptop", "expires", "20d").want(http.StatusOK)
	access, secret := created.find(`id="access-key">([^<]+)`), created.find(`id="secret-key"[^>]*>([^<]+)`)
	app := s.browser(t).loginWith(access, secret)
	bubble.Sleep(account.MinDuration)
	person.wantNoSession()
	app.wantNoSession()
	app.loginWith(access, secret)
}
