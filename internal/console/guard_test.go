package console

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestLinkIsExchangedForACookie(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		f, other := c.console(t, "*=r"), c.console(t, "*=r")
		g := f.site.guard

		opened := f.send(t, "GET", f.server.URL(), nil)
		cookie, err := http.ParseSetCookie(opened.Header.Get("Set-Cookie"))
		if err != nil || !cookie.HttpOnly || cookie.SameSite != http.SameSiteLaxMode || cookie.Value == g.token {
			t.Errorf("cookie %v, %v", cookie, err)
		}
		if to := opened.Header.Get("Location"); to != g.prefix+"/" {
			t.Errorf("the link redirects to %q", to)
		}
		f.get(t, "/").wantNot(t, g.token, g.session)

		// A cookie jar ignores ports, as browsers do.
		for _, elsewhere := range []string{other.origin + "/", other.url("/")} {
			u, _ := url.Parse(elsewhere)
			if sent := f.http.Jar.Cookies(u); len(sent) > 0 {
				t.Errorf("the browser would send %v to %s", sent, elsewhere)
			}
		}
		f.send(t, "GET", other.server.URL(), nil).want(t, http.StatusSeeOther)
		f.send(t, "GET", other.url("/"), nil).want(t, http.StatusOK)
		f.get(t, "/").want(t, http.StatusOK)

		for name, r := range map[string]response{
			"no token":           other.send(t, "GET", f.origin+"/", nil),
			"empty token":        other.send(t, "GET", f.origin+"/?token=", nil),
			"another token":      other.send(t, "GET", f.origin+"/?token="+other.site.guard.token, nil),
			"only the prefix":    other.send(t, "GET", f.url("/"), nil),
			"live updates":       other.send(t, "GET", f.url("/live"), nil),
			"another cookie":     other.send(t, "GET", f.url("/"), nil, "Cookie", sessionCookie+"="+other.site.guard.session),
			"only the cookie":    other.send(t, "GET", f.origin+"/mesh", nil, "Cookie", sessionCookie+"="+g.session),
			"below static files": other.send(t, "POST", f.origin+"/static/console.css", nil),
		} {
			t.Log("case:", name)
			r.want(t, http.StatusUnauthorized, "Open the console's link")
			r.wantNot(t, g.prefix, g.csrf, g.token)
		}
		other.send(t, "GET", f.origin+"/static/console.css", nil).want(t, http.StatusOK)
		other.send(t, "GET", f.origin+"/static/../templates/frame.html", nil).want(t, http.StatusNotFound)
	})
}

func TestRequestsAreChecked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newCluster(t, 1).console(t, "*=r")
		done := func(w http.ResponseWriter, _ *http.Request) error {
			w.WriteHeader(http.StatusNoContent)
			return nil
		}
		f.site.router.page("/test", done)
		f.site.router.action("/test", done)
		f.site.router.stream("PUT /test", done)
		token := csrfField + "=" + f.site.guard.csrf
		for _, c := range []struct {
			name, method, body string
			header             []string
			want               int
		}{
			{"page", "GET", "", nil, 204},
			{"form", "POST", token, []string{"Origin", f.origin, "Sec-Fetch-Site", "same-origin"}, 204},
			{"stream", "PUT", "", []string{csrfHeader, f.site.guard.csrf}, 204},
			{"link on another site", "GET", "", []string{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "document"}, 204},
			{"another host", "GET", "", []string{"Host", "console.example"}, 421},
			{"host that starts like loopback", "GET", "", []string{"Host", "127.0.0.1.example:80"}, 421},
			{"another port", "POST", token, []string{"Origin", "http://127.0.0.1:1"}, 403},
			{"opaque origin", "POST", token, []string{"Origin", "null"}, 403},
			{"form of another site", "POST", token, []string{"Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "document"}, 403},
			{"image on another site", "GET", "", []string{"Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "image"}, 403},
			{"form without a token", "POST", "a=b", nil, 403},
			{"form with a wrong token", "POST", token + "x", nil, 403},
			{"stream without a token", "PUT", token, nil, 403},
			{"large form", "POST", token + "&a=" + strings.Repeat("x", maxFormBytes), nil, 413},
			{"malformed form", "POST", token + "&a=%", nil, 400},
		} {
			t.Log("case:", c.name)
			r := f.send(t, c.method, f.url("/test"), strings.NewReader(c.body), append(c.header, "Content-Type", "application/x-www-form-urlencoded")...)
			r.want(t, c.want)
			policy := r.Header.Get("Content-Security-Policy")
			if !strings.Contains(policy, "default-src 'none'") || !strings.Contains(policy, "frame-ancestors 'none'") || strings.Contains(policy, "unsafe") ||
				r.Header.Get("X-Content-Type-Options") != "nosniff" || r.Header.Get("Cache-Control") != "no-store" {
				t.Errorf("headers %v", r.Header)
			}
		}
	})
}

func TestOnlyLoopbackWorksWithoutTLS(t *testing.T) {
	t.Parallel()
	for addr, allowed := range map[string]bool{
		"127.0.0.1:0": true, "[::1]:9001": true, "localhost:9001": true,
		":9001": false, "0.0.0.0:9001": false, "[::]:9001": false, "192.0.2.1:9001": false, "localhost.example:9001": false, "127.0.0.1": false,
		"127.0.0.1:65536": false, "127.0.0.1:90o1": false, "127.0.0.1:": false,
	} {
		if err := CheckListen(addr, false); (err == nil) != allowed {
			t.Errorf("%s: %v", addr, err)
		}
	}
	if _, err := Start(Config{Listen: ":0"}); foci.KindOf(err) != foci.Invalid {
		t.Errorf("Start on all addresses: %v", err)
	}
}

func TestTLS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		spec := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"*.example", "console.test"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
		der, err := x509.CreateCertificate(rand.Reader, spec, spec, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		leaf, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		cfg, roots := newCluster(t, 1).config(t, "*=r"), x509.NewCertPool()
		roots.AddCert(leaf)
		cfg.Certificate = &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
		transport := bubble.Transport(t)
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
		f := open(t, cfg, transport)

		if cookie := f.send(t, "GET", f.server.URL(), nil).Header.Get("Set-Cookie"); !strings.Contains(cookie, "Secure") {
			t.Errorf("cookie %s", cookie)
		}
		f.do(t, "GET", "/", nil, "Origin", f.origin).want(t, http.StatusOK)
		f.do(t, "GET", "/", nil, "Origin", strings.Replace(f.origin, "https", "http", 1)).want(t, http.StatusForbidden)
		f.send(t, "GET", f.server.URL(), nil, "Host", "console.test:443").want(t, http.StatusSeeOther)
		f.send(t, "GET", f.server.URL(), nil, "Host", "other.test:443").want(t, http.StatusMisdirectedRequest)
		f.send(t, "GET", f.origin+"/api/v1/status", nil).want(t, http.StatusNotFound)
		if host := certifiedHost(cfg.Certificate, "0.0.0.0", "::"); host != "console.test" {
			t.Errorf("the link of a console on all addresses has the host %q", host)
		}
	})
}

// The content security policy would block these constructs, and the page would break.
func TestTemplatesHaveNoInlineCodeOrExternalFiles(t *testing.T) {
	t.Parallel()
	forbidden := regexp.MustCompile(`<style|\sstyle=|\son[a-z]+=|<script[^>]*>[^<]|(src|href)="(https?:)?//`)
	names, err := fs.Glob(assets, "templates/*")
	if err != nil || len(names) == 0 {
		t.Fatal(names, err)
	}
	for _, name := range names {
		if text, err := assets.ReadFile(name); err != nil || forbidden.Match(text) {
			t.Errorf("%s: %q, %v", name, forbidden.Find(text), err)
		}
	}
}
