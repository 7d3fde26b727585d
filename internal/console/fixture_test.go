package console

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/authtest"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/auth"
)

// patience limits every wait for a condition.
const patience = time.Minute

var clusterKey = auth.Key{1}

// testCluster is a cluster of real nodes that requires credentials.
type testCluster struct{ *testcluster.Cluster }

// newCluster starts n machines with one disk each.
func newCluster(t *testing.T, n int) *testCluster {
	t.Helper()
	return newClusterWith(t, testcluster.Config{Tables: testcluster.Nodes(n)})
}

// newManualCluster starts n nodes in up to three manual groups.
func newManualCluster(t *testing.T, n int) *testCluster {
	t.Helper()
	return newClusterWith(t, testcluster.Config{Tables: testcluster.Nodes(n), Groups: min(n, 3)})
}

func newClusterWith(t *testing.T, cfg testcluster.Config) *testCluster {
	t.Helper()
	return &testCluster{testcluster.Start(t, withKey(cfg))}
}

// withKey makes the nodes require credentials.
func withKey(cfg testcluster.Config) testcluster.Config {
	change := cfg.Change
	cfg.Change = func(i int, nc *node.Config) {
		nc.Auth = auth.WithKey(clusterKey)
		if change != nil {
			change(i, nc)
		}
	}
	return cfg
}

// consoleTest is a test of an administrator's console.
type consoleTest func(*testing.T, *testCluster, *fixture)

// runOnConsoles runs subtests in parallel. Each gets its own bubble, and a new cluster of the given size.
func runOnConsoles(t *testing.T, nodes int, tests map[string]consoleTest) {
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := newCluster(t, nodes)
				test(t, c, c.console(t, "*=rw,admin"))
			})
		})
	}
}

// config returns the configuration of a console whose credential has the given rights.
func (c *testCluster) config(t testing.TB, allowed string) Config {
	t.Helper()
	return c.configWith(t, allowed, client.Config{})
}

// configWith is like config, but takes the other settings of the console's client from cfg.
func (c *testCluster) configWith(t testing.TB, allowed string, cfg client.Config) Config {
	t.Helper()
	r, err := rights.Parse(allowed)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Remotes, cfg.Credential = c.Addrs, authtest.File(t, authtest.Authority(t, clusterKey), "tester", allowed)
	cfg.Network = c.Network
	cl, err := client.Dial(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cl.Close() })
	return Config{Client: cl, Context: "test", Principal: "tester", Rights: r, Listen: "127.0.0.1:0"}
}

// fixture is a console, and a browser that has opened its link.
type fixture struct {
	server  *Server
	site    *site
	client  *client.Client
	session *client.Session
	http    *http.Client
	origin  string
}

// console starts a console whose credential has the given rights, such as "*=rw,admin" or "*=r".
func (c *testCluster) console(t testing.TB, allowed string) *fixture {
	t.Helper()
	return open(t, c.config(t, allowed), bubble.Transport(t))
}

func open(t testing.TB, cfg Config, transport *http.Transport) *fixture {
	t.Helper()
	s, err := Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	jar, _ := cookiejar.New(nil)
	f := &fixture{server: s, site: s.site, client: cfg.Client, session: s.site.session, http: &http.Client{
		Jar: jar, Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	f.origin, _, _ = strings.Cut(s.URL(), "/?")
	f.send(t, "GET", s.URL(), nil).want(t, http.StatusSeeOther)
	return f
}

// response is a complete HTTP response.
type response struct {
	Status int
	Header http.Header
	Body   string
}

// send sends a request to a full URL, with the cookies and the given pairs of header name and value.
func (f *fixture) send(t testing.TB, method, target string, body io.Reader, header ...string) response {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, target, body)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	if host := req.Header.Get("Host"); host != "" {
		req.Host = host
	}
	resp, err := f.http.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response{resp.StatusCode, resp.Header, string(text)}
}

// url returns the full URL of a path of the console.
func (f *fixture) url(path string) string { return f.origin + f.site.guard.prefix + path }

// do sends a request with the CSRF header. It removes the path prefix from the response, and does not
// follow redirects.
func (f *fixture) do(t testing.TB, method, path string, body io.Reader, header ...string) response {
	t.Helper()
	r := f.send(t, method, f.url(path), body, append([]string{csrfHeader, f.site.guard.csrf}, header...)...)
	r.Body = strings.ReplaceAll(r.Body, f.site.guard.prefix, "")
	if to := r.Header.Get("Location"); to != "" {
		r.Header.Set("Location", strings.TrimPrefix(to, f.site.guard.prefix))
	}
	return r
}

func (f *fixture) get(t testing.TB, path string) response {
	t.Helper()
	return f.do(t, "GET", path, nil)
}

func (f *fixture) post(t testing.TB, path string, form url.Values) response {
	t.Helper()
	return f.do(t, "POST", path, strings.NewReader(form.Encode()), "Content-Type", "application/x-www-form-urlencoded")
}

// confirm posts a form as the confirmation page does.
func (f *fixture) confirm(t testing.TB, path string, form url.Values) response {
	t.Helper()
	all := url.Values{"confirmed": {"yes"}}
	maps.Copy(all, form)
	return f.post(t, path, all)
}

// reloadPause slows down the reloads of a page. Most pages change only when the monitor polls, which happens at most
// once a second, so faster reloads would only use CPU time.
const reloadPause = 250 * time.Millisecond

// await loads a page until it contains all texts.
func (f *fixture) await(t testing.TB, path string, texts ...string) (r response) {
	t.Helper()
	testwait.Until(t, patience, "the page "+path, func() error {
		r = f.get(t, path)
		err := r.contains(texts)
		if err != nil {
			time.Sleep(reloadPause)
		}
		return err
	})
	return r
}

// awaitWithout is like await, but also waits until the page lacks the string outdated. The parts of a page come from
// separate polls, so they do not change at the same moment.
func (f *fixture) awaitWithout(t testing.TB, outdated, path string, texts ...string) {
	t.Helper()
	testwait.Until(t, patience, "the page "+path, func() error {
		r := f.await(t, path, texts...)
		if !strings.Contains(r.Body, outdated) {
			return nil
		}
		time.Sleep(reloadPause)
		return fmt.Errorf("the response contains %q:\n%s", outdated, r.Body)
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

func (r response) want(t testing.TB, status int, texts ...string) {
	t.Helper()
	if r.Status != status {
		t.Fatalf("status %d, want %d:\n%s", r.Status, status, r.Body)
	}
	if err := r.contains(texts); err != nil {
		t.Fatal(err)
	}
}

func (r response) wantNot(t testing.TB, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if strings.Contains(r.Body, text) {
			t.Fatalf("the response contains %q:\n%s", text, r.Body)
		}
	}
}
