package portal

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testprovider"
)

func testWrongSecrets(t *testing.T, s *site) {
	s.addUser(t, "wanda", "")
	p := s.portals[0]
	known, stranger := s.browser(t).at(p).login("wanda"), s.browser(t).at(p)
	known.post("/logout").wantRedirect("/login")
	stranger.header = known.header // Both are behind the same NAT.

	wrong := stranger.tryLogin("wanda", "guess").want(http.StatusUnauthorized, "the access key or the secret key is wrong")
	for range failureBurst - 1 {
		if unknown := stranger.tryLogin(secretOf("wanda"), "wanda").want(http.StatusUnauthorized); unknown.Body != wrong.Body {
			t.Fatalf("the response reveals whether a user exists:\n%s", unknown.Body)
		}
	}
	if r := stranger.tryLogin("wanda", secretOf("wanda")).want(http.StatusTooManyRequests, "wait 10 seconds"); r.Header.Get("Retry-After") != "10" {
		t.Errorf("Retry-After is %q", r.Header.Get("Retry-After"))
	}
	stranger.do("POST", "/login", strings.NewReader("access_key=wanda"), "Content-Type", "application/x-www-form-urlencoded",
		"X-Forwarded-For", "198.51.100.1, "+stranger.header.Get("X-Forwarded-For")).want(http.StatusTooManyRequests)
	known.tryLogin("another", "guess").want(http.StatusTooManyRequests) // The browser's separate limit applies only to its own key.
	known.login("wanda")
	s.browser(t).at(p).login("wanda")
	s.browser(t).tryLogin("wanda", strings.Repeat("x", maxLoginForm)).want(http.StatusBadRequest, "larger than")
	s.awaitAudit(t, `"event":"denied"`, `"console.login"`, `"claimed":"client/wanda"`)
	s.awaitAudit(t, `"event":"denied"`, "too many attempts")

	// Temporary credentials can have a session policy, which the console could not enforce.
	d := account.NewDirectory(p.cookies.keys, s.users)
	creds := must(d.Issue(t.Context(), must(d.Authenticate(t.Context(), "wanda", secretOf("wanda"), time.Now())), account.SessionRequest{}, time.Now()))
	s.browser(t).tryLogin(creds.AccessKey, creds.SecretKey).want(http.StatusUnauthorized)
}

func TestLimiter(t *testing.T) {
	l, now := newLimiter(2, time.Second), time.Now()
	for i, want := range []time.Duration{0, 0, time.Second} {
		if wait := l.take("a", now); wait != want {
			t.Errorf("attempt %d must wait for %v, want %v", i+1, wait, want)
		}
	}
	if l.refund("a"); l.take("a", now) != 0 || l.take("a", now.Add(time.Second)) != 0 || l.take("a", now.Add(time.Second)) == 0 {
		t.Error("a refund and an interval do not give one token each")
	}
	for i := range maxLimited + 10 {
		l.take(fmt.Sprint(i), now)
	}
	if l.full.Len() != maxLimited {
		t.Errorf("the limiter remembers %d keys", l.full.Len())
	}
	source := func(addr string) string { return sourceOf(netip.MustParseAddr(addr)) }
	if source("2001:db8::1") != source("2001:db8::2:1") || source("2001:db8::1") == source("2001:db8:0:1::1") {
		t.Error("a source of IPv6 is not a /64 network")
	}
}

var otherSites = []string{"https://evil.example/", "//evil.example", `/\evil.example`, "/\t/evil.example", "javascript:alert(1)", "evil.example", "/%zz"}

func testReturnAddress(t *testing.T, s *site) {
	s.addUser(t, "rita", "")
	b := s.browser(t)
	for _, site := range otherSites {
		next := "next=" + url.QueryEscape(site)
		b.get("/login?"+next).want(http.StatusBadRequest, "outside this console").wantNot("evil")
		b.get("/login/start?provider=any&"+next).want(http.StatusBadRequest, "outside this console")
		b.post("/login?"+next, "access_key", "rita", "secret_key", secretOf("rita")).want(http.StatusBadRequest, "outside this console")
	}
	s.awaitAudit(t, `"event":"denied"`, "outside this console")
	b.get("//evil.example").wantRedirect("/login?next=%2F")
	const page = "/buckets/browse?bucket=a&prefix=b%2F"
	login := b.get(page).Header.Get("Location")
	b.post(b.get(login).find(`action="([^"]*)"`), "access_key", " rita ", "secret_key", secretOf("rita")+"\n").wantRedirect(page)
	b.get(login).wantRedirect(page)
}

func FuzzReturnAddress(f *testing.F) {
	for _, site := range append(otherSites, "/buckets?a=b", "/.//evil.example") {
		f.Add(site)
	}
	f.Fuzz(func(t *testing.T, path string) {
		if !isLocalPath(path) {
			return
		}
		w := httptest.NewRecorder()
		http.Redirect(w, httptest.NewRequest("GET", "/login", nil), path, http.StatusSeeOther)
		asBrowser := strings.NewReplacer(`\`, "/", "\t", "", "\n", "", "\r", "").Replace(w.Header().Get("Location"))
		if !strings.HasPrefix(asBrowser, "/") || strings.HasPrefix(asBrowser, "//") {
			t.Errorf("%q redirects to %q", path, asBrowser)
		}
	})
}

func testCrossSite(t *testing.T, s *site) {
	s.addUser(t, "chris", "chris=rw")
	for name, value := range map[string]string{"Origin": "https://console.example:9000", "Sec-Fetch-Site": "same-site"} {
		b := s.browser(t)
		b.header.Set(name, value)
		b.tryLogin("chris", secretOf("chris")).want(http.StatusForbidden, "other sites")
	}
	b, other := s.browser(t).login("chris"), s.browser(t).login("chris")
	for _, token := range []string{"", other.csrf} {
		b.post("/keys", "name", "forged", "csrf", token).want(http.StatusForbidden, "CSRF")
		b.do("POST", "/buckets/upload?bucket=chris&name=a", strings.NewReader("a"), "X-CSRF-Token", token).want(http.StatusForbidden, "CSRF")
	}
	b.get("/buckets", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "image").want(http.StatusForbidden)
	b.get("/buckets", "Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "document").want(http.StatusOK)
	if h := s.browser(t).get("/login").Header; !strings.Contains(h.Get("Content-Security-Policy"), "frame-ancestors 'none'") || h.Get("Cache-Control") != "no-store" {
		t.Errorf("the login page has the headers %v", h)
	}
}

func testTransport(t *testing.T, s *site) {
	s.addUser(t, "tara", "")
	plain := s.start(t, 0, func(c *Config) { c.TrustedProxies = nil })
	s.browser(t).direct(plain, "http://localhost:8080").login("tara")
	s.browser(t).direct(plain, "http://rebound.example").get("/login").want(http.StatusForbidden, "only at localhost")
	s.browser(t).direct(plain, "http://10.0.0.1").get("/healthz").want(http.StatusOK)
	s.browser(t).at(plain).get("/login").want(http.StatusForbidden, "trusted_proxies") // The proxy's headers do not count.
	s.browser(t).get("/login", "X-Forwarded-Proto", "http").want(http.StatusForbidden)
	s.browser(t).get("/login", "X-Forwarded-For", "unknown").want(http.StatusBadRequest)

	lender := bubble.TLSServer(t, nil) // Its certificate is valid for example.com.
	cert := lender.TLS.Certificates[0]
	cert.Leaf = lender.Certificate()
	both := s.start(t, 0, func(c *Config) {
		c.Certificate, c.PublicURL, c.TrustedProxies = func() *tls.Certificate { return &cert }, must(url.Parse(publicOrigin)), nil
	})
	for _, origin := range []string{publicOrigin, "https://example.com:9001", "http://127.0.0.1:9001"} {
		s.browser(t).direct(both, origin).login("tara")
	}
	s.browser(t).direct(both, "https://other.example").get("/login").want(http.StatusMisdirectedRequest, publicOrigin)
	b := s.browser(t).direct(both, "http://console.example:9001")
	b.get("/buckets?a=b").wantRedirect("https://console.example:9001/buckets?a=b")
	b.get("/login", "X-Forwarded-Proto", "https").want(http.StatusForbidden, "trusted_proxies")
	b.tryLogin("tara", secretOf("tara")).want(http.StatusForbidden)

	anyHost := s.start(t, 0, func(c *Config) {
		c.Certificate = func() *tls.Certificate { return &cert }
		c.Sites.Domain, c.Sites.Hosts = "sites.example", map[string]string{"www.example": "docs"}
	})
	s.browser(t).direct(anyHost, "https://other.example").get("/login").want(http.StatusOK)
	s.browser(t).direct(anyHost, "https://docs.sites.example:9001").get("/login").want(http.StatusMisdirectedRequest, "websites")
	s.browser(t).direct(anyHost, "https://www.example:9001").get("/login").want(http.StatusMisdirectedRequest, "websites")
}

// beginLogin returns the provider's address to which the browser is sent.
func (b *browser) beginLogin(provider string) string {
	b.t.Helper()
	return b.get("/login/start?next=%2Fbuckets&provider=" + provider).want(http.StatusSeeOther).Header.Get("Location")
}

func (b *browser) loginAt(p *testprovider.Provider, name, person string, groups ...string) *browser {
	b.t.Helper()
	back := p.Authorize(b.t, b.beginLogin(name), testprovider.Claims{"sub": person, "email": person + "@example.org", "groups": groups})
	b.get(back.RequestURI()).wantRedirect("/buckets")
	b.wantSession()
	return b
}

func testProvider(t *testing.T, s *site) {
	roles, p := account.Roles{Session: s.admin}, testprovider.Start(t)
	for _, name := range []string{"design", "sales"} {
		check(t, roles.Add(t.Context(), account.Role{Name: name, Rights: name + "-files=rw"}))
		s.put(t, name+"-files", "a", "a")
	}
	p.Register(t, s.admin, "corp", testprovider.Group("design", "design"), testprovider.Group("sales", "sales"))
	s.expireCaches()
	s.browser(t).get("/login").want(http.StatusOK, "/login/start?next=%2F&provider=corp")
	ann, both := s.browser(t).loginAt(p, "corp", "ann", "design"), s.browser(t).loginAt(p, "corp", "bo", "design", "sales")
	ann.at(s.portals[1]).get("/buckets").want(http.StatusOK, "design-files", "ann@example.org").wantNot("sales-files")
	both.get("/buckets").want(http.StatusOK, "design-files", "sales-files")
	s.awaitAudit(t, `"console.login"`, `"person":"ann@example.org"`, `"principal":"client/oidc.corp.`, `"subject":"ann"`)

	created := ann.post("/keys", "name", "laptop").want(http.StatusOK)
	app := s.browser(t).loginWith(created.find(`id="access-key">([^<]+)`), created.find(`id="secret-key"[^>]*>([^<]+)`))
	s.awaitAudit(t, `"console.change"`, `"person":"ann@example.org"`, "laptop")
	both.get("/keys").wantNot("laptop")

	const policy = `{"Statement":{"Effect":"Deny","Principal":{"AWS":"arn:aws:iam::000000000000:role/sales"},"Action":"s3:*","Resource":"arn:aws:s3:::design-files/*"}}`
	check(t, catalog.New(s.admin, time.Now).Store(t.Context(), "design-files", catalog.Policy, []byte(policy)))
	s.expireCaches()
	ann.get("/buckets/download?bucket=design-files&key=a").want(http.StatusOK)
	both.get("/buckets/download?bucket=design-files&key=a").want(http.StatusForbidden, "explicit deny")

	// A key that has lost a role must not escape the role's Deny by logging in.
	created = s.browser(t).loginAt(p, "corp", "cy", "design", "sales").post("/keys", "name", "old").want(http.StatusOK)
	s.browser(t).loginAt(p, "corp", "cy", "design")
	s.expireCaches()
	aged := s.browser(t).loginWith(created.find(`id="access-key">([^<]+)`), created.find(`id="secret-key"[^>]*>([^<]+)`))
	aged.get("/buckets").want(http.StatusOK, "design-files").wantNot("sales-files")
	aged.get("/buckets/download?bucket=design-files&key=a").want(http.StatusForbidden, "explicit deny")

	p.SetDown(true)
	s.expireCaches()
	ann.wantSession()
	late := s.browser(t)
	late.get(p.Authorize(t, late.beginLogin("corp"), nil).RequestURI()).want(http.StatusServiceUnavailable, "the provider does not respond")
	p.SetDown(false)

	check(t, roles.Remove(t.Context(), "design"))
	s.expireCaches()
	ann.wantNoSession()
	app.wantNoSession()
	both.get("/buckets").want(http.StatusOK, "sales-files").wantNot("design-files")
	check(t, openid.Store{Session: s.admin}.Remove(t.Context(), "corp"))
	s.expireCaches()
	both.wantNoSession()
}

func testBadTokens(t *testing.T, s *site) {
	p, member := testprovider.Start(t), testprovider.Claims{"groups": []string{"staff"}}
	check(t, account.Roles{Session: s.admin}.Add(t.Context(), account.Role{Name: "staff", Rights: "*=r"}))
	p.Register(t, s.admin, "strict", testprovider.Group("staff", "staff"))
	s.expireCaches()
	refused := func(b *browser, callback *url.URL, reason string) {
		t.Helper()
		b.get(callback.RequestURI()).want(http.StatusUnauthorized, reason)
		b.wantNoSession()
		s.awaitAudit(t, `"event":"denied"`, `"console.login"`, reason, `"`+b.header.Get("X-Forwarded-For")+`"`)
	}
	for i, bad := range p.BadTokens(member) {
		b := s.browser(t)
		refused(b, p.AuthorizeWith(t, b.beginLogin("strict"), func(nonce string) string {
			return p.BadTokens(testprovider.Claims{"groups": member["groups"], "nonce": nonce})[i].Token
		}), strings.Replace(bad.Reason, "issuer", "issue", 1)) // A login knows its provider, so the library reports "issued by".
	}
	b := s.browser(t)
	refused(b, p.AuthorizeWith(t, b.beginLogin("strict"), func(string) string { return p.Token(member) }), "nonce")
	refused(b, p.Authorize(t, b.beginLogin("strict"), testprovider.Claims{"email": "<b>guest</b>"}), "no rule gives it a role")

	// An attacker cannot make another browser finish the attacker's login.
	attacker, victim := s.browser(t), s.browser(t)
	callback := p.Authorize(t, attacker.beginLogin("strict"), member)
	refused(victim, callback, "has not started a login")
	victim.beginLogin("strict")
	refused(victim, callback, "another login")
	attacker.at(s.portals[1]).get(callback.RequestURI()).wantRedirect("/buckets")
	victim.get("/login/start?provider=missing").want(http.StatusUnauthorized, "no provider named")
}
