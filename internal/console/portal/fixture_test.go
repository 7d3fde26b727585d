package portal

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

func TestMain(m *testing.M) {
	setRapidChecks()
	m.Run()
}

// patience limits every wait for a condition.
const patience = 2 * time.Minute

var clusterKey = auth.Key{1}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// site is a cluster whose first and last node each have a portal. The nodes and the portals share one audit log.
type site struct {
	*testcluster.Cluster
	portals  [2]*Server
	admin    *client.Session
	users    account.Users
	log      *audit.Log
	auditDir string
	denied   sync.Map // denied holds the principals in the deny list of the portals.
	browsers atomic.Int32
}

func newSite(t *testing.T, nodes int, change func(*node.Config)) *site {
	t.Helper()
	s := &site{auditDir: t.TempDir()}
	s.log = audit.New(audit.Config{Dir: s.auditDir})
	t.Cleanup(s.log.Close)
	s.Cluster = testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(nodes), Change: func(_ int, c *node.Config) {
		if c.Auth, c.Audit = auth.WithKey(clusterKey), s.log; change != nil {
			change(c)
		}
	}})
	s.admin = client.Hosted(s.Nodes[0].Peer()).Session(client.SessionOptions{})
	s.users = account.Users{Session: s.admin}
	s.put(t, "first", "a", "")
	s.portals = [2]*Server{s.start(t, 0, nil), s.start(t, nodes-1, nil)}
	return s
}

// start starts a portal on a node. The portal trusts the tests as its reverse proxy.
func (s *site) start(t *testing.T, node int, change func(*Config)) *Server {
	t.Helper()
	cfg := Config{
		Listen: "127.0.0.1:0", Lifetime: time.Hour, TrustedProxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
		Peer: s.Nodes[node].Peer(), Auth: auth.WithKey(clusterKey), Audit: s.log,
		Denied: func(p rights.Principal) error {
			if _, denied := s.denied.Load(p); denied {
				return foci.Errorf(foci.Denied, "%s is denied by this node", p)
			}
			return nil
		},
	}
	if change != nil {
		change(&cfg)
	}
	p := must(Start(cfg))
	t.Cleanup(p.Close)
	return p
}

// expireCaches lets two seconds pass, so that the portals must see all earlier changes in the cluster.
func (s *site) expireCaches() { bubble.Sleep(2 * time.Second) }

func secretOf(user string) string { return "the-secret-of-" + user }

func (s *site) addUser(t *testing.T, name, allowed string) {
	t.Helper()
	check(t, s.users.TakeOver(t.Context(), name, account.Access{Rights: must(rights.Parse(allowed))}, secretOf(name)))
}

func (s *site) put(t *testing.T, bucket, key, content string) {
	t.Helper()
	must(s.admin.Put(t.Context(), foci.Name{Bucket: bucket, Key: key}, strings.NewReader(content), int64(len(content)), client.PutOptions{}))
}

// audited returns the text of all audit files.
func (s *site) audited() string {
	var all []byte
	for _, path := range must(filepath.Glob(filepath.Join(s.auditDir, "*.log"))) {
		all = append(all, must(os.ReadFile(path))...)
	}
	return string(all)
}

// awaitAudit waits for a line of the audit log that contains all texts.
func (s *site) awaitAudit(t *testing.T, texts ...string) {
	t.Helper()
	testwait.Until(t, patience, "an audit line", func() error {
		for line := range strings.Lines(s.audited()) {
			if (response{Body: line}).contains(texts) == nil {
				return nil
			}
		}
		return fmt.Errorf("no line has %q", texts)
	})
}

// browser is a browser with its own address, behind a load balancer that terminates TLS.
type browser struct {
	t      *testing.T
	http   *http.Client
	origin string
	header http.Header
	portal *Server // portal gets the next request.
	csrf   string
	prefix string // prefix is the path prefix of the last login, which a real browser has in local storage.
}

const publicOrigin = "https://console.example"

func (s *site) browser(t *testing.T) *browser {
	n := s.browsers.Add(1)
	b := &browser{t: t, origin: publicOrigin, portal: s.portals[0], header: http.Header{
		"X-Forwarded-Proto": {"https"}, "X-Forwarded-For": {fmt.Sprintf("192.0.%d.%d", 2+n/256, n%256)},
	}}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return s.Network.Dial(ctx, "tcp", b.portal.Addr().String())
	}
	b.http = &http.Client{
		Jar: must(cookiejar.New(nil)), Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial, DialTLSContext: dial},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return b
}

// direct makes the browser connect without a proxy. It accepts every certificate.
func (b *browser) direct(p *Server, origin string) *browser {
	transport := b.http.Transport.(*http.Transport)
	transport.DialTLSContext, transport.TLSClientConfig = nil, &tls.Config{InsecureSkipVerify: true}
	b.portal, b.origin, b.header = p, origin, http.Header{}
	return b
}

func (b *browser) at(p *Server) *browser {
	b.portal = p
	return b
}

func (b *browser) cookies() []*http.Cookie { return b.http.Jar.Cookies(must(url.Parse(b.origin))) }

// steal copies the cookies of another browser.
func (b *browser) steal(from *browser) *browser {
	page := must(url.Parse(b.origin + from.prefix + "/"))
	cookies := from.http.Jar.Cookies(page)
	for _, c := range cookies {
		c.Path = "/"
		if strings.HasPrefix(c.Name, "foci-session") {
			c.Path = page.Path
		}
	}
	b.http.Jar.SetCookies(page, cookies)
	b.csrf, b.prefix = from.csrf, from.prefix
	return b
}

type response struct {
	t      *testing.T
	Status int
	Header http.Header
	Body   string
}

func (b *browser) begin(method, path string, body io.Reader, header ...string) *http.Response {
	b.t.Helper()
	isLoginStep := strings.HasPrefix(path, "/login/") || method == "POST" && strings.HasPrefix(path, "/login")
	if !isLoginStep && !isAPI(path) {
		path = b.prefix + path
	}
	req := must(http.NewRequestWithContext(b.t.Context(), method, b.origin+path, body))
	req.Header = b.header.Clone()
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := b.http.Do(req)
	check(b.t, err)
	if m := prefixPattern.FindStringSubmatch(resp.Header.Get("Location")); m != nil && isLoginStep {
		b.prefix = m[1]
	}
	return resp
}

var csrfMeta = regexp.MustCompile(`name="csrf-token" content="(\w+)"`)

// do sends a request. It removes the browser's prefix from the links and the location of the response.
func (b *browser) do(method, path string, body io.Reader, header ...string) response {
	b.t.Helper()
	resp := b.begin(method, path, body, header...)
	defer resp.Body.Close()
	r := response{b.t, resp.StatusCode, resp.Header, html.UnescapeString(string(must(io.ReadAll(resp.Body))))}
	if b.prefix != "" {
		r.Body = strings.ReplaceAll(r.Body, b.prefix, "")
		r.Header.Set("Location", strings.TrimPrefix(r.Header.Get("Location"), b.prefix))
	}
	if m := csrfMeta.FindStringSubmatch(r.Body); m != nil {
		b.csrf = m[1]
	}
	return r
}

func (b *browser) get(path string, header ...string) response {
	b.t.Helper()
	return b.do("GET", path, nil, header...)
}

// post sends a form with the given pairs of name and value, and with the CSRF token of the last page.
func (b *browser) post(path string, pairs ...string) response {
	b.t.Helper()
	form := url.Values{"csrf": {b.csrf}}
	for i := 0; i < len(pairs); i += 2 {
		form.Set(pairs[i], pairs[i+1])
	}
	return b.do("POST", path, strings.NewReader(form.Encode()), "Content-Type", "application/x-www-form-urlencoded")
}

func (b *browser) tryLogin(key, secret string) response {
	b.t.Helper()
	return b.post("/login", "access_key", key, "secret_key", secret)
}

func (b *browser) loginWith(key, secret string) *browser {
	b.t.Helper()
	b.tryLogin(key, secret).want(http.StatusSeeOther)
	b.wantSession()
	return b
}

func (b *browser) login(user string) *browser {
	b.t.Helper()
	return b.loginWith(user, secretOf(user))
}

func (b *browser) wantSession() {
	b.t.Helper()
	b.get("/keys").want(http.StatusOK, "Logged in as")
}

func (b *browser) wantNoSession() {
	b.t.Helper()
	b.get("/keys").wantRedirect("/login?next=%2Fkeys")
}

// stream is an open stream of live updates.
type stream struct {
	t     *testing.T
	lines *bufio.Reader
}

func (b *browser) live(fragment string) stream {
	b.t.Helper()
	resp := b.begin("GET", "/live?fragment="+fragment, nil)
	b.t.Cleanup(func() { _ = resp.Body.Close() })
	return stream{b.t, bufio.NewReader(resp.Body)}
}

// until returns all fragments up to the first one that contains text.
func (s stream) until(text string) (r response) {
	s.t.Helper()
	err := testwait.Return(s.t, patience, "a live update with "+text, func() error {
		for !strings.Contains(r.Body, text) {
			line, err := s.lines.ReadString('\n')
			if err != nil {
				return err
			}
			var fragments map[string]string
			if data, ok := strings.CutPrefix(line, "data: "); ok && json.Unmarshal([]byte(data), &fragments) == nil {
				r.Body += fmt.Sprint(fragments)
			}
		}
		return nil
	})
	check(s.t, err)
	r.t = s.t
	return r
}

func (s stream) awaitEnd() {
	s.t.Helper()
	_ = testwait.Return(s.t, patience, "the end of the live updates", func() error {
		_, err := io.Copy(io.Discard, s.lines)
		return err
	})
}

func (r response) contains(texts []string) error {
	for _, text := range texts {
		if !strings.Contains(r.Body, text) {
			return fmt.Errorf("the response lacks %q:\n%s", text, r.Body)
		}
	}
	return nil
}

func (r response) want(status int, texts ...string) response {
	r.t.Helper()
	if r.Status != status {
		r.t.Fatalf("status %d, want %d:\n%s", r.Status, status, r.Body)
	}
	check(r.t, r.contains(texts))
	return r
}

func (r response) wantRedirect(to string) {
	r.t.Helper()
	if got := r.Header.Get("Location"); got != to {
		r.t.Fatalf("status %d with the location %q, want %q:\n%s", r.Status, got, to, r.Body)
	}
}

func (r response) wantNot(texts ...string) response {
	r.t.Helper()
	for _, text := range texts {
		if strings.Contains(r.Body, text) {
			r.t.Fatalf("the response contains %q:\n%s", text, r.Body)
		}
	}
	return r
}

// find returns the first group of a pattern's match.
func (r response) find(pattern string) string {
	r.t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(r.Body)
	if m == nil {
		r.t.Fatalf("the response does not match %s:\n%s", pattern, r.Body)
	}
	return m[1]
}

// siteTest is a test that needs a site.
type siteTest struct {
	name string
	run  func(*testing.T, *site)
}

// A site has several nodes only if its test moves between the portals of different nodes, because each session connects
// to the nodes with TLS.
func TestPortal(t *testing.T) {
	t.Parallel()
	runSlow(t, "sessions", onSite(testmain.Size(2, 3), []siteTest{
		{"Logout", testLogout},
		{"Revocation", testRevocation},
		{"Provider", testProvider},
		{"BadTokens", testBadTokens},
		{"OwnKeys", testOwnKeys},
		{"Administrator", testAdministrator},
		{"Writers", testWriters},
		{"ViewLimits", testViewLimits},
	}))
	runSlow(t, "expiry", onSite(1, []siteTest{{"Session", testExpiry}}))
	t.Run("logins", onSite(1, []siteTest{
		{"Cookies", testCookies},
		{"OtherPort", testOtherPort},
		{"WrongSecrets", testWrongSecrets},
		{"ReturnAddress", testReturnAddress},
		{"CrossSite", testCrossSite},
		{"Transport", testTransport},
		{"TabsWithKeys", testTabsWithKeys},
		{"TabsWithProvider", testTabsWithProvider},
		{"RefusedClaims", testRefusedClaims},
		{"LoginWithLongKey", testLoginWithLongKey},
	}))
	t.Run("rights", onSite(1, []siteTest{
		{"Isolation", testIsolation},
		{"BucketPolicy", testBucketPolicy},
		{"ShareLink", testShareLink},
		{"RoleLimits", testRoleLimits},
		{"KeyOfAdministrator", testKeyOfAdministrator},
		{"Audit", testAudit},
	}))
	t.Run("administration", onSite(1, []siteTest{
		{"LastAdministrator", testLastAdministrator},
		{"LastAdministratorFromProvider", testLastAdministratorFromProvider},
		{"AdministratorsRemoveEachOther", testAdministratorsRemoveEachOther},
		{"RevokeAllKeys", testRevokeAllKeys},
		{"RulesOfRemovedKey", testRulesOfRemovedKey},
		{"DisableKey", testDisableKey},
	}))
	runSlow(t, "policies", onSite(1, []siteTest{
		{"PrivateFolder", testPrivateFolder},
		{"FolderTasks", testFolderTasks},
		{"Export", testExport},
		{"AccessLog", testAccessLog},
		{"RateLimits", testRateLimits},
		{"ViewSessions", testViewSessions},
		{"RemovalHidesKeys", testRemovalHidesKeys},
		{"TeamBuckets", testTeamBuckets},
	}))
}

// runSlow runs a slow subtest.
func runSlow(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		testmain.Slow(t)
		test(t)
	})
}

// onSite returns a test that runs tests in parallel, each on a new site in its own bubble.
func onSite(nodes int, tests []siteTest) func(*testing.T) {
	return func(t *testing.T) {
		t.Parallel()
		for _, test := range tests {
			t.Run(test.name, func(t *testing.T) {
				t.Parallel()
				bubble.Test(t, func(t *testing.T) {
					s := newSite(t, nodes, nil)
					test.run(t, s)
					synctest.Wait() // The audit log writes in the background.
					if text := s.audited(); strings.Contains(text, "the-secret-of-") {
						t.Errorf("the audit log has a secret:\n%s", text)
					}
				})
			})
		}
	}
}
