package portal

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/console/api"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/apitoken"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const usersPath = api.Prefix + "users"

// wrongToken is well-formed, but belongs to no token.
var wrongToken = "foci_" + strings.Repeat("0", 64)

func (s *site) addToken(t *testing.T, name string, readOnly bool, lifetime time.Duration) (apitoken.Token, string) {
	t.Helper()
	token, secret, err := apitoken.Store{Session: s.admin}.Add(t.Context(), name, readOnly, time.Now().Add(lifetime))
	check(t, err)
	s.expireCaches()
	return token, secret
}

func (s *site) revokeToken(t *testing.T, name string) {
	t.Helper()
	check(t, apitoken.Store{Session: s.admin}.Remove(t.Context(), name))
	s.expireCaches()
}

// call sends a request to the API, and checks the rules that apply to every response.
func (b *browser) call(secret, method, path, body string, header ...string) response {
	b.t.Helper()
	header = append(header, "Content-Type", "application/json")
	if secret != "" {
		header = append(header, "Authorization", "Bearer "+secret)
	}
	resp := b.begin(method, path, strings.NewReader(body), header...)
	defer resp.Body.Close()
	var content json.RawMessage
	if err := json.NewDecoder(resp.Body).Decode(&content); err != nil && resp.StatusCode != http.StatusNoContent {
		b.t.Errorf("%s %s: status %d without JSON: %v", method, path, resp.StatusCode, err)
	}
	challenged := strings.HasPrefix(resp.Header.Get("WWW-Authenticate"), "Bearer")
	if resp.Header.Get("Set-Cookie") != "" || resp.StatusCode/100 == 3 || challenged != (resp.StatusCode == http.StatusUnauthorized) {
		b.t.Errorf("%s %s: status %d with the headers %v", method, path, resp.StatusCode, resp.Header)
	}
	return response{b.t, resp.StatusCode, resp.Header, string(content)}
}

func TestTokens(t *testing.T) {
	onSite(1, []siteTest{
		{"Off", testAPIOff},
		{"EveryRoute", testEveryRoute},
		{"ReusedName", testReusedTokenName},
		{"Transport", testAPITransport},
		{"Cookies", testAPICookies},
		{"Failures", testWrongTokens},
		{"Audit", testAPIAudit},
		{"RunningRequest", testRunningRequest},
		{"Damage", testDamagedTokens},
	})(t)
}

func testAPIOff(t *testing.T, s *site) {
	for _, path := range []string{"/api", "/api/", usersPath, api.Prefix + "openapi.json", "/api/v2/users"} {
		s.browser(t).call("", "GET", path, "").want(http.StatusNotFound, "the API is off")
		s.browser(t).call(wrongToken, "POST", path, "{}", "X-Forwarded-Proto", "http").want(http.StatusNotFound, "the API is off")
	}
	_, secret := s.addToken(t, "first", false, time.Hour)
	s.browser(t).call(secret, "GET", usersPath, "").want(http.StatusOK)
	s.browser(t).call(secret, "GET", "/api/v2/users", "").want(http.StatusNotFound, api.Prefix)
	s.browser(t).call(secret, "GET", api.Prefix+"/users", "").want(http.StatusNotFound)
	s.browser(t).call(secret, "POST", api.Prefix+"tokens", `{"name":"second"}`).want(http.StatusNotFound)
	s.revokeToken(t, "first")
	s.browser(t).call(secret, "GET", usersPath, "").want(http.StatusUnauthorized)
}

func testEveryRoute(t *testing.T, s *site) {
	s.addUser(t, "victim", "*=rw")
	must(s.users.AddKey(t.Context(), "victim", account.KeySpec{Name: "app"}, secretOf("the-app")))
	s.put(t, "victim", "private-name", "private-content")
	_, expired := s.addToken(t, "expired", false, time.Second)
	_, revoked := s.addToken(t, "revoked", false, time.Hour)
	_, reader := s.addToken(t, "reader", true, time.Hour)
	s.revokeToken(t, "revoked")
	if len(api.Routes()) == 0 {
		t.Fatal("the API has no routes")
	}
	wildcards := strings.NewReplacer("{name}", "victim", "{key}", "app")
	for _, route := range api.Routes() {
		t.Log(route.Method, route.Path)
		b, path := s.browser(t), wildcards.Replace(route.Path)
		for secret, why := range map[string]string{"": "no well-formed token", wrongToken: "is wrong", expired: "has expired", revoked: "was revoked"} {
			b.call(secret, route.Method, path, "{}").want(http.StatusUnauthorized, why)
		}
		if route.Method != "GET" {
			b.call(reader, route.Method, path, `{"name":"victim"}`).want(http.StatusForbidden)
			continue
		}
		r := b.call(reader, "GET", path, "").wantNot("the-secret-of-", "private-name", "private-content", reader)
		if r.Status != http.StatusNotFound || path == route.Path { // Only some kinds have a resource with this name.
			r.want(http.StatusOK)
		}
	}
	s.browser(t).call(reader, "GET", usersPath+"/victim/keys", "").want(http.StatusOK, "app")
	s.browser(t).call(reader, "GET", api.Prefix+"buckets/victim/private-name", "").want(http.StatusNotFound)
}

func testReusedTokenName(t *testing.T, s *site) {
	first, old := s.addToken(t, "reused", false, time.Hour)
	s.browser(t).call(old, "GET", usersPath, "").want(http.StatusOK)
	s.revokeToken(t, "reused")
	second, secret := s.addToken(t, "reused", false, time.Hour)
	s.browser(t).call(old, "GET", usersPath, "").want(http.StatusUnauthorized)
	s.browser(t).call(secret, "GET", usersPath, "").want(http.StatusOK)
	if first.Principal() == second.Principal() || account.CheckName(second.ClientName()) == nil {
		t.Errorf("an earlier token or a user can have the principal %s", second.Principal())
	}
	s.denied.Store(second.Principal(), true)
	s.browser(t).call(secret, "GET", usersPath, "").want(http.StatusUnauthorized, "denied by this node")
}

func testAPITransport(t *testing.T, s *site) {
	_, secret := s.addToken(t, "transport", true, time.Hour)
	p, plain := s.portals[0], []string{"X-Forwarded-Proto", "http"}
	s.browser(t).direct(p, "http://localhost:8080").call(secret, "GET", usersPath, "").want(http.StatusOK)
	s.browser(t).direct(p, "http://console.example").call(secret, "GET", usersPath, "").want(http.StatusForbidden, "HTTPS")
	s.browser(t).call(secret, "GET", usersPath, "", plain...).want(http.StatusForbidden, "HTTPS")
	s.browser(t).direct(p, "http://localhost").call(secret, "GET", usersPath, "", "X-Forwarded-For", "192.0.2.1").want(http.StatusForbidden, "HTTPS")
	s.browser(t).call(secret, "GET", usersPath, "", "X-Forwarded-For", "unknown").want(http.StatusBadRequest)

	// Another machine claims to be local, and claims to use TLS.
	r, w := httptest.NewRequestWithContext(t.Context(), "GET", "http://localhost"+usersPath, nil), httptest.NewRecorder()
	r.RemoteAddr = "192.0.2.1:1234"
	r.Header = http.Header{"Authorization": {"Bearer " + secret}, "X-Forwarded-For": {"127.0.0.1"}, "X-Forwarded-Proto": {"https"}}
	p.serveAPI(w, r)
	response{t, w.Code, w.Header(), w.Body.String()}.want(http.StatusForbidden, "HTTPS")

	lender := bubble.TLSServer(t, nil)
	both := s.start(t, 0, func(c *Config) {
		c.Certificate, c.TrustedProxies = func() *tls.Certificate { return &lender.TLS.Certificates[0] }, nil
	})
	s.browser(t).direct(both, "https://example.com").call(secret, "GET", usersPath, "").want(http.StatusOK)
	s.browser(t).direct(both, "http://localhost").call(secret, "GET", usersPath, "", "X-Forwarded-For", "192.0.2.1").want(http.StatusForbidden, "trusted_proxies")
	s.browser(t).direct(both, "http://example.com").call(secret, "GET", usersPath, "").want(http.StatusForbidden, "HTTPS")
}

func testAPICookies(t *testing.T, s *site) {
	_, secret := s.addToken(t, "cookies", true, time.Hour)
	s.addUser(t, "root", "*=rw,admin")
	b := s.browser(t).login("root")
	b.call("", "GET", usersPath, "").want(http.StatusUnauthorized)
	b.call("", "GET", usersPath+"?access_token="+secret, "").want(http.StatusUnauthorized)
	b.call("", "GET", usersPath, "", "Authorization", "Basic "+secret).want(http.StatusUnauthorized)
	b.call(secret, "DELETE", usersPath+"/root", "").want(http.StatusForbidden)
	s.browser(t).get("/keys", "Authorization", "Bearer "+secret).wantRedirect("/login?next=%2Fkeys")

	// A token can create an administrator of the console, so the console must not reach the record of the tokens.
	check(t, b.get("/buckets/browse?bucket="+reserved.Bucket).contains([]string{"is reserved"}))
}

func testWrongTokens(t *testing.T, s *site) {
	_, secret := s.addToken(t, "patient", true, time.Hour)
	s.addUser(t, "neighbor", "")
	b := s.browser(t)
	for range failureBurst {
		b.call(wrongToken, "GET", usersPath, "").want(http.StatusUnauthorized)
	}
	testwait.True(t, patience, "the limit", func() bool {
		r := b.call(wrongToken, "GET", usersPath, "")
		return r.Status == http.StatusTooManyRequests && r.Header.Get("Retry-After") != ""
	})
	b.call(secret, "GET", usersPath, "").want(http.StatusOK)
	b.tryLogin("neighbor", secretOf("neighbor")).want(http.StatusSeeOther)
	s.awaitAudit(t, `"event":"denied"`, `"interface":"api"`, `"address":"`+b.header.Get("X-Forwarded-For")+`"`, "is wrong")
}

func testAPIAudit(t *testing.T, s *site) {
	token, secret := s.addToken(t, "auditor", false, time.Hour)
	reader, readerSecret := s.addToken(t, "onlooker", true, time.Hour)
	b, principal := s.browser(t), `"principal":"`+string(token.Principal())+`"`
	b.call(secret, "POST", usersPath, `{"name":"audited"}`).want(http.StatusCreated)
	s.awaitAudit(t, `"interface":"api"`, `"action":"api.change"`, `"outcome":"ok"`, principal, `"token":"auditor"`, "audited",
		`"address":"`+b.header.Get("X-Forwarded-For")+`"`)
	// The replica sees the token's certificate, and not the node's.
	s.awaitAudit(t, `"interface":"native"`, `"action":"user.set"`, principal, "user/audited")
	b.call(readerSecret, "DELETE", usersPath+"/audited", "").want(http.StatusForbidden)
	s.awaitAudit(t, `"event":"denied"`, `"action":"api.request"`, string(reader.Principal()))
	s.awaitAudit(t, `"action":"api-tokens.set"`, `"name":"onlooker"`, `"read_only":true`)
	response{t: t, Body: s.audited()}.wantNot(secret, readerSecret, "sha256")
}

func testRunningRequest(t *testing.T, s *site) {
	_, secret := s.addToken(t, "running", false, time.Hour)
	ctx, cancel := s.portals[0].whileValid(t.Context(), secret)
	defer cancel()
	s.revokeToken(t, "running")
	// Wait for less than half of the portal's timeout. After that time, the context could end for lack of a successful check.
	testwait.True(t, patience/3, "the end of the request", func() bool { return ctx.Err() != nil })
}

func testDamagedTokens(t *testing.T, s *site) {
	_, secret := s.addToken(t, "damaged", false, time.Hour)
	s.browser(t).call(secret, "GET", usersPath, "").want(http.StatusOK)
	s.put(t, reserved.Bucket, reserved.Tokens, "{")
	s.expireCaches()
	s.browser(t).call(secret, "GET", usersPath, "").want(http.StatusServiceUnavailable).wantNot(reserved.Bucket)
}

func TestTokensDuringAnOutage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 2, nil)
		_, secret := s.addToken(t, "outage", false, time.Hour)
		first := s.portals[0]
		check(t, s.Stop(1))
		s.browser(t).at(first).call(secret, "GET", usersPath, "").want(http.StatusServiceUnavailable, "cannot read")
		ctx, cancel := first.whileValid(t.Context(), secret)
		defer cancel()
		testwait.True(t, patience, "the end of the request", func() bool { return ctx.Err() != nil })
	})
}

func TestTokenConnsAreBounded(t *testing.T) {
	t.Parallel()
	p := &tokenConns{connect: func(ctx context.Context, _ string) (*peer.Peer, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	defer p.close()
	wantBusy := func(name string) {
		t.Helper()
		if _, err := p.acquire(name); foci.KindOf(err) != foci.Busy {
			t.Fatalf("a request of %s above the limit: %v", name, err)
		}
	}
	var held []*tokenConn
	for range maxRequestsPerToken {
		held = append(held, must(p.acquire("greedy")))
	}
	wantBusy("greedy")
	for _, c := range held {
		p.release(c)
	}
	for i := range maxAPIRequests {
		must(p.acquire(strconv.Itoa(i)))
	}
	wantBusy("late")
	err := testwait.Return(t, patience, "the idle connection to be replaced", func() error {
		<-held[0].ready
		return held[0].err
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the idle connection has ended with %v", err)
	}
}
