package portal

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

func testLogout(t *testing.T, s *site) {
	s.addUser(t, "lena", "lena=rw")
	b, other := s.browser(t).login("lena"), s.browser(t).login("lena")
	thief := s.browser(t).steal(b).at(s.portals[1])
	updates := thief.live("filesystem-list")
	updates.until("No file systems")

	b.post("/logout", "csrf", other.csrf).want(http.StatusForbidden)
	b.wantSession()
	b.post("/logout").wantRedirect("/login")
	b.get("/login").want(http.StatusOK, "You are logged out")
	b.wantNoSession()
	updates.awaitEnd()
	thief.wantNoSession()
	thief.get("/live").want(http.StatusOK, "event: ended")
	thief.post("/keys", "name", "stolen").want(http.StatusUnauthorized, "Nothing was changed")
	other.wantSession()
	s.awaitAudit(t, `"console.login"`, `"event":"session"`, `"principal":"client/lena"`, b.header.Get("X-Forwarded-For"))
	s.awaitAudit(t, `"console.logout"`, `"principal":"client/lena"`)
	s.awaitAudit(t, `"event":"denied"`, `"principal":"client/lena"`, "ended by a logout")
}

func testRevocation(t *testing.T, s *site) {
	ctx := t.Context()
	for _, name := range []string{"removed", "rotated", "denied", "keyed", "demoted"} {
		s.addUser(t, name, "*=rw,admin")
	}
	key := must(s.users.AddKey(ctx, "keyed", account.KeySpec{Name: "app"}, account.NewSecret()))
	derived := must(account.NewPair(clusterKey, "derived", rights.Data()))
	ended := []*browser{
		s.browser(t).login("removed"), s.browser(t).login("rotated"), s.browser(t).login("denied"),
		s.browser(t).loginWith(key.AccessKey, key.SecretKey), s.browser(t).loginWith(derived.AccessKey, derived.SecretKey),
	}
	demoted := s.browser(t).login("demoted")
	streams := []stream{demoted.live("overview-live")}
	streams[0].until("Overview")
	for _, b := range ended {
		streams = append(streams, b.live("filesystem-list"))
		streams[len(streams)-1].until("No file systems")
	}

	check(t, s.users.Remove(ctx, "removed"))
	s.addUser(t, "removed", "*=rw,admin") // A new user with the same name and secret does not inherit the session.
	check(t, s.users.Renew(ctx, "rotated", account.NewSecret(), account.Rotation{}))
	s.denied.Store(rights.Client("denied"), true)
	check(t, s.users.RemoveKey(ctx, "keyed", "app"))
	s.addUser(t, "derived", "")
	check(t, s.users.Change(ctx, "demoted", func(a *account.Access) { a.Rights = must(rights.Parse("own=r")) }))
	for _, updates := range streams {
		updates.awaitEnd()
	}
	s.expireCaches()
	for _, b := range ended {
		b.wantNoSession()
		b.get("/login").want(http.StatusOK, "Your session has ended")
	}
	s.browser(t).tryLogin("denied", secretOf("denied")).want(http.StatusUnauthorized, "denied by this node")
	demoted.get("/users").want(http.StatusOK, "needs administrator rights").wantNot("rotated")
	demoted.get("/live?fragment=overview-live").want(http.StatusOK, "event: ended")
}

func testCookies(t *testing.T, s *site) {
	s.addUser(t, "cora", "")
	b := s.browser(t)
	for _, line := range b.tryLogin("cora", secretOf("cora")).Header["Set-Cookie"] {
		c := must(http.ParseSetCookie(line))
		if !c.Secure || !c.HttpOnly || c.SameSite != http.SameSiteLaxMode || !strings.HasPrefix(c.Name, "__Host-") && c.Path != b.prefix+"/" {
			t.Errorf("the cookie %s is not protected", line)
		}
	}
	b.wantSession()
	const name = "foci-session0"
	value := func(b *browser, name string) string {
		all := b.http.Jar.Cookies(must(url.Parse(b.origin + b.prefix + "/")))
		return all[slices.IndexFunc(all, func(c *http.Cookie) bool { return c.Name == name })].Value
	}
	own := value(b, name)
	var sess session
	if !s.portals[0].cookies.open(sessionCookie, own, time.Now(), &sess) {
		t.Fatal("the session cookie is not valid")
	}
	forged := session{ID: sess.ID, Prefix: b.prefix, Expires: time.Now().Add(time.Hour), Identity: account.Identity{User: "cora"}}
	foreign := must(cookies{auth.FixedKeys(auth.Key{2})}.seal(sessionCookie, forged, time.Now(), time.Hour))
	for _, bad := range []string{own[1:], own[:len(own)-4], own[:40] + own[41:] + "A", foreign, value(b, "__Host-foci-device0")} {
		forger := s.browser(t).steal(b)
		forger.http.Jar.SetCookies(must(url.Parse(b.origin)), []*http.Cookie{{Name: name, Value: bad, Path: b.prefix + "/"}})
		forger.wantNoSession()
	}

	// Another host of the domain can plant the session cookie, but no cookie with the prefix __Host-.
	planted := s.browser(t)
	planted.prefix = b.prefix
	planted.get("/keys", "Cookie", name+"="+own).wantRedirect("/login?next=%2Fkeys")

	// A session that an attacker has planted in a browser does not become the victim's session.
	s.addUser(t, "victim", "")
	victim := s.browser(t).steal(b).login("victim")
	b.get("/keys").want(http.StatusOK, "cora").wantNot("victim")
	if victim.csrf == b.csrf || victim.prefix == b.prefix {
		t.Error("two sessions have the same CSRF token or prefix")
	}
}

func testExpiry(t *testing.T, s *site) {
	s.addUser(t, "edith", "")
	b, left := s.browser(t).login("edith"), s.browser(t).login("edith")
	left.post("/logout").wantRedirect("/login")
	// The record of a logout outlasts its session, because a node with a slow clock still needs the record.
	logouts, limit := s.portals[0].logouts, time.Now().Add(-logoutMargin)
	old, recent := &session{ID: "old", Expires: limit}, &session{ID: "recent", Expires: limit.Add(tidyInterval + time.Minute)}
	must(logouts.add(t.Context(), old))
	must(logouts.add(t.Context(), recent))

	bubble.Sleep(s.portals[0].cfg.Lifetime - time.Minute)
	if n := s.portals[0].views.count(); n > 0 {
		t.Errorf("%d idle views are left", n)
	}
	b.wantSession()
	updates := b.live("filesystem-list")
	updates.until("No file systems")
	updates.awaitEnd()
	b.wantNoSession()

	bubble.Sleep(2 * retryInterval)
	for ended, want := range map[*session]bool{old: false, recent: true} {
		if got := must(logouts.stored(t.Context(), logoutKey(ended))); got != want {
			t.Errorf("the %s logout is stored: %v, want %v", ended.ID, got, want)
		}
	}
}

func (p *views) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.bySession)
}

func testViewLimits(t *testing.T, s *site) {
	s.addUser(t, "many", "")
	p := s.start(t, 0, nil)
	idle := s.browser(t).at(p).login("many")
	for range maxViewsPerPerson {
		s.browser(t).at(p).login("many").live("filesystem-list").until("No file systems")
	}
	if n := p.views.count(); n != maxViewsPerPerson {
		t.Errorf("one person has %d views", n)
	}
	idle.get("/keys").want(http.StatusServiceUnavailable, "too many sessions")
	s.addUser(t, "few", "")
	s.browser(t).at(p).login("few")
	idle.at(s.portals[1]).wantSession()
}

func TestPoolIsBounded(t *testing.T) {
	p, now := &views{bySession: map[string]*view{}}, time.Now()
	person := func(i int) *account.Client { return &account.Client{Name: fmt.Sprint("user", i)} }
	for i := range maxViews {
		id := fmt.Sprint(i)
		p.bySession[id] = &view{session: &session{ID: id}, client: person(i), drop: func() {}, users: 1, used: now.Add(-time.Duration(i))}
	}
	if p.makeRoom(person(-1)) {
		t.Error("a view with a running request was removed")
	}
	p.bySession["3"].users, p.bySession["5"].users = 0, 0
	if !p.makeRoom(person(-1)) || p.bySession["5"] != nil || len(p.bySession) != maxViews-1 {
		t.Error("the view that was idle for the longest time was not removed")
	}
	v := &visit{Server: &Server{views: views{bySession: p.bySession}}, session: &session{ID: "0"}, client: person(0)}
	for range maxRequestsPerView {
		must(v.acquire(1))
	}
	if _, err := v.acquire(1); foci.KindOf(err) != foci.Busy {
		t.Errorf("a request above the limit: %v", err)
	}
}

func TestLoginAndLogoutOnFullDisks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var full atomic.Bool
		s := newSite(t, 1, func(c *node.Config) {
			c.FS = vfs.WithErrors(vfs.OS(), func(op vfs.Op) error {
				writes := slices.Contains([]errorfs.OpKind{errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpCreate, errorfs.OpFilePreallocate}, op.Kind)
				if full.Load() && writes && strings.Contains(op.Path, "segments") {
					return syscall.ENOSPC
				}
				return nil
			})
		})
		s.addUser(t, "root", "*=rw,admin")
		full.Store(true)
		b := s.browser(t).login("root")
		b.get("/nodes").want(http.StatusOK, "Nodes and layout")
		thief := s.browser(t).steal(b)
		b.post("/logout").want(http.StatusServiceUnavailable, "This browser is logged out", "if it is restarted")
		s.browser(t).steal(thief).post("/logout").want(http.StatusServiceUnavailable)
		b.wantNoSession()
		thief.wantNoSession()

		full.Store(false)
		testwait.True(t, patience, "the logout on another node", func() bool {
			return thief.at(s.portals[1]).get("/keys").Status == http.StatusSeeOther
		})
	})
}

func TestSessionSurvivesAnOutage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t, 2, nil)
		s.addUser(t, "root", "*=rw,admin")
		b, early, late := s.browser(t).login("root"), s.browser(t).login("root"), s.browser(t).login("root")
		thief := s.browser(t).steal(early).at(s.portals[1])
		early.post("/logout").wantRedirect("/login")
		thief.wantNoSession()

		var log strings.Builder
		first := s.start(t, 0, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
		check(t, s.Stop(1))
		b.at(first).get("/users").want(http.StatusServiceUnavailable, "cannot check your session", `href="/users"`).wantNot(reserved.Bucket)
		thief = s.browser(t).steal(late).at(first)
		late.at(first).post("/logout").want(http.StatusServiceUnavailable, "This browser is logged out")
		late.wantNoSession()
		thief.wantNoSession()
		if first.Close(); !strings.Contains(log.String(), "logouts=1") {
			t.Errorf("the log does not report the lost logout:\n%s", &log)
		}

		check(t, s.Start(1))
		s.expireCaches()
		testwait.True(t, patience, "the session", func() bool { return b.at(s.portals[0]).get("/users").Status == http.StatusOK })
	})
}

func TestLongCookiesAreSplit(t *testing.T) {
	s := &Server{cookies: cookies{auth.FixedKeys(clusterKey)}}
	b := (&site{}).browser(t)
	origin := must(url.Parse("http://localhost"))
	next := func() (*visit, *httptest.ResponseRecorder) {
		r := &http.Request{Host: origin.Host, Header: http.Header{}}
		for _, c := range b.http.Jar.Cookies(origin) {
			r.AddCookie(c)
		}
		return &visit{Server: s, r: r}, httptest.NewRecorder()
	}
	for _, size := range []int{8000, 10, 4000} {
		v, w := next()
		check(t, v.setCookie(w, sessionCookie, strings.Repeat("x", size), time.Hour))
		b.http.Jar.SetCookies(origin, w.Result().Cookies())
		var got string
		if v, _ = next(); !v.readCookie(sessionCookie, &got) || len(got) != size {
			t.Errorf("read %d bytes of %d", len(got), size)
		}
	}
	if v, w := next(); foci.KindOf(v.setCookie(w, sessionCookie, strings.Repeat("x", 9000), time.Hour)) != foci.TooLarge {
		t.Error("a value that does not fit was accepted")
	}
}

func FuzzCookie(f *testing.F) {
	now, old := time.Now(), auth.Key{2}
	rotated := cookies{auth.FixedKeys(clusterKey, old)}
	f.Add("")
	f.Add(must(cookies{auth.FixedKeys(old)}.seal(sessionCookie, "sealed", now, time.Hour)))
	f.Fuzz(func(t *testing.T, text string) {
		var got string
		if rotated.open(sessionCookie, text, now, &got) && got != "sealed" {
			t.Errorf("the forged cookie %q has the value %q", text, got)
		}
		sealed := must(cookies{auth.FixedKeys(old)}.seal(noticeCookie, len(text), now, time.Hour))
		var n int
		if !rotated.open(noticeCookie, sealed, now, &n) || n != len(text) || rotated.open(noticeCookie, sealed, now.Add(time.Hour), &n) {
			t.Error("a cookie of the old key does not last exactly for its lifetime")
		}
	})
}
