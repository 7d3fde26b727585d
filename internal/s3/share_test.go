package s3

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/auth"
)

var linkOwner = auth.Reference{Principal: "client/alice", Serial: "\x01", Authority: auth.AuthorityID{2}}

// linkGateway is a second gateway of a sandbox. It has a domain and accepts links.
type linkGateway struct {
	*sandbox
	gateway *Server
}

func newLinkGateway(t *testing.T) linkGateway {
	s := newSandbox(t)
	cfg := s.server.cfg
	cfg.Domain, cfg.Revoked = "s3.test", func(auth.Reference) error { return nil }
	gateway, err := Serve(cfg)
	s.check(err)
	t.Cleanup(func() { s.check(gateway.Close()) })
	return linkGateway{s, gateway}
}

func linkRequest(key string) *wire.SignLink {
	return &wire.SignLink{Name: foci.Name{Bucket: sandboxBucket, Key: key}, Seconds: 3600}
}

func (g linkGateway) sign(key string) sharelink.Reply {
	g.t.Helper()
	reply, err := g.gateway.SignLink(g.gateway.running, linkRequest(key), linkOwner, time.Time{})
	g.check(err)
	return reply
}

// want sends a request to the gateway, whichever host the link names, and checks the response.
func (g linkGateway) want(status int, text, method, link string, header ...string) {
	g.t.Helper()
	r, err := http.NewRequestWithContext(g.gateway.running, method, link, nil)
	g.check(err)
	r.Host, r.URL.Host = r.URL.Host, g.gateway.Addr().String()
	if len(header) > 0 {
		r.Header.Set(header[0], header[1])
	}
	res, err := g.http.Do(r)
	g.check(err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	g.check(err)
	if res.StatusCode != status || !strings.Contains(string(body), text) {
		g.t.Errorf("%s %.300s: %d %.300s; want %d with %q", method, link, res.StatusCode, body, status, text)
	}
}

func TestLinksToUnusualKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := newLinkGateway(t)
		for _, key := range []string{
			"a b+c", "100%", "%2F", "a?b=c&d#e", "ü/日本語/🙂", "<script>'\"\\", "a//b", "/a", "a/", "a\nb", "a;b~*",
			".", "..", "a/../b", "./a", "a/.", strings.Repeat("é", foci.MaxKeyLen/2),
		} {
			_, err := g.session.Put(t.Context(), linkRequest(key).Name, strings.NewReader("["+key+"]"), int64(len(key)+2), client.PutOptions{})
			g.check(err)
			link, err := url.Parse(g.sign(key).URL)
			g.check(err)
			// ResolveReference removes dot segments, as browsers do.
			g.want(http.StatusOK, "["+key+"]", "GET", link.ResolveReference(link).String())
		}
	})
}

func TestLinkReadsOneObject(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := newLinkGateway(t)
		g.put("a", "hello")
		g.put("b", "private")
		link := g.sign("a").URL
		g.want(http.StatusOK, "hello", "GET", link)
		g.want(http.StatusPartialContent, "ell", "GET", link, "Range", "bytes=1-3")
		for _, method := range []string{"PUT", "DELETE", "HEAD"} {
			g.want(http.StatusForbidden, "", method, link)
		}
		for _, edit := range [][2]string{
			{"/a?", "/b?"},
			{"/a?", "?"},
			{"/a?", "/a?acl&"},
			{"/a?", "/a?tagging&"},
			{"/a?", "/a?versionId=null&"},
			{"/a?", "/a?response-content-type=text/html&"},
			{"Expires=3600", "Expires=7200"},
			{"127.0.0.1", "other.test"},
			{"link~~", "link~~A"},
			{"link~~", ""},
			{"Signature=", "Signature=00"},
		} {
			g.want(http.StatusForbidden, "<Error>", "GET", strings.Replace(link, edit[0], edit[1], 1))
		}

		// Even the link's secret gives no other access. In particular, a host that names another bucket turns the
		// path /sandbox/a into the key sandbox/a of that bucket.
		_, err := g.session.Put(t.Context(), foci.Name{Bucket: "secret", Key: "sandbox/a"}, strings.NewReader("x"), 1, client.PutOptions{})
		g.check(err)
		pair := g.gateway.cfg.Clients.LinkPair(linkOwner, linkRequest("a").Name, "", g.now())
		presign := func(host, path string, query url.Values) string {
			return sigv4.Presign(url.URL{Scheme: "http", Host: host, Path: path}, query, pair.AccessKey, pair.SecretKey, g.now(), time.Hour)
		}
		g.want(http.StatusOK, "hello", "GET", presign("s3.test", "/sandbox/a", nil))
		g.want(http.StatusForbidden, "SignatureDoesNotMatch", "GET", presign("secret.s3.test", "/sandbox/a", nil))
		g.want(http.StatusForbidden, "SignatureDoesNotMatch", "GET", presign("s3.test", "/sandbox/b", nil))
		g.want(http.StatusForbidden, "SignatureDoesNotMatch", "GET", presign("s3.test", "/sandbox/a", url.Values{"versionId": {"null"}}))
		g.want(http.StatusForbidden, "only a GET request", "GET", presign("s3.test", "/sandbox/a", url.Values{"tagging": {""}}))
		g.want(http.StatusForbidden, "only a GET request", "GET", presign("s3.test", "/sandbox", nil))
		g.want(http.StatusForbidden, "only a GET request", "GET", presign("s3.test", "/", nil))
		g.want(http.StatusForbidden, "only a GET request", "GET", "http://s3.test/sandbox/a?Signature=AAAA&Expires=4000000000&AWSAccessKeyId="+pair.AccessKey)
		g.want(http.StatusForbidden, "only a GET request", "PUT", strings.Replace(link, "/a?", "/c?", 1), "X-Amz-Copy-Source", "sandbox/a")
		if _, err := g.gateway.cfg.Clients.Find(t.Context(), pair.AccessKey, g.now()); foci.KindOf(err) != foci.Denied {
			t.Errorf("the lookup that POST forms use returned %v for a link's access key", err)
		}

		// The sandbox's own gateway cannot check for revocation.
		res := httptest.NewRecorder()
		if g.server.ServeHTTP(res, httptest.NewRequest("GET", link, nil)); res.Code != http.StatusForbidden {
			t.Errorf("a gateway without Config.Revoked responded with %d", res.Code)
		}
		g.day.Add(1)
		g.want(http.StatusForbidden, "expired", "GET", link)
	})
}

// A page that ran in the gateway's origin could install a service worker and collect other links.
func TestLinksSandboxStoredPages(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := newLinkGateway(t)
		for contentType, sandboxed := range map[string]bool{
			"text/html": true, "image/svg+xml": true, "video/x+xml": true, "application/pdf, text/html": true,
			"application/pdf; a=b, text/html": true, "application/pdf": false, "video/mp4": false,
		} {
			r := httptest.NewRequest("PUT", "http://s3.test/sandbox/a", strings.NewReader("<script></script>"))
			r.Header.Set("Content-Type", contentType)
			sigv4.Sign(r, g.pair.AccessKey, g.pair.SecretKey, "", g.now())
			g.gateway.ServeHTTP(httptest.NewRecorder(), r)
			for _, byteRange := range []string{"", "bytes=0-"} {
				r, res := httptest.NewRequest("GET", g.sign("a").URL, nil), httptest.NewRecorder()
				r.Header.Set("Range", byteRange)
				g.gateway.ServeHTTP(res, r)
				if h := res.Header(); h.Get("Content-Type") != contentType || h.Get("X-Content-Type-Options") != "nosniff" ||
					strings.HasPrefix(h.Get("Content-Security-Policy"), "sandbox") != sandboxed {
					t.Errorf("%s, range %q: status %d with headers %v", contentType, byteRange, res.Code, h)
				}
			}
		}
	})
}

func TestLinksObeyDenyStatements(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := newLinkGateway(t)
		g.put("open", "hello")
		g.put("closed", "private")
		earlier := g.sign("closed")
		g.must("PUT", "", "policy", `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":{"AWS":"alice"},
		"Action":"s3:GetObject","Resource":"arn:aws:s3:::sandbox/closed"}]}`)
		g.gateway.catalog.Forget(sandboxBucket, catalog.Policy)
		g.want(http.StatusForbidden, "explicit deny", "GET", earlier.URL)
		for key, want := range map[string]bool{"open": false, "closed": true} {
			if warnings := g.sign(key).Warnings; strings.Contains(strings.Join(warnings, ""), "Deny") != want {
				t.Errorf("the warnings for %s are %q", key, warnings)
			}
		}
		g.want(http.StatusOK, "hello", "GET", g.sign("open").URL)
	})
}

func TestLinksThatAreRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := newLinkGateway(t)
		g.put("a", "hello")
		key := bytes.Repeat([]byte{1}, 32)
		sum, encode := md5.Sum(key), base64.StdEncoding.EncodeToString
		r := httptest.NewRequest("PUT", "https://s3.test/sandbox/sealed", strings.NewReader("hello"))
		for name, value := range map[string]string{"Algorithm": "AES256", "Key": encode(key), "Key-Md5": encode(sum[:])} {
			r.Header.Set("X-Amz-Server-Side-Encryption-Customer-"+name, value)
		}
		sigv4.Sign(r, g.pair.AccessKey, g.pair.SecretKey, "", g.now())
		res := httptest.NewRecorder()
		if g.gateway.ServeHTTP(res, r); res.Code != http.StatusOK {
			t.Fatalf("storing an SSE-C object: %d %s", res.Code, res.Body)
		}
		g.check(g.session.Client().CreateBucket(t.Context(), "home", client.BucketOptions{FileSystem: true}))

		refused := func(s *Server, q *wire.SignLink, notAfter time.Time, want string) {
			t.Helper()
			if reply, err := s.SignLink(t.Context(), q, linkOwner, notAfter); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%+v: got %+v, %v; want an error with %q", q, reply, err, want)
			}
		}
		for want, change := range map[string]func(*wire.SignLink){
			"SSE-C":             func(q *wire.SignLink) { q.Name.Key = "sealed" },
			"does not exist":    func(q *wire.SignLink) { q.Name.Key = "missing" },
			"internal records":  func(q *wire.SignLink) { q.Name.Bucket = "foci.s3" },
			"file system":       func(q *wire.SignLink) { q.Name.Bucket = "home" },
			"7 days":            func(q *wire.SignLink) { q.Seconds = 7*24*3600 + 1 },
			"Invalid version":   func(q *wire.SignLink) { q.VersionID = "x" },
			"the bucket secret": func(q *wire.SignLink) { q.Endpoint = "http://secret.s3.test" },
			"a path":            func(q *wire.SignLink) { q.Endpoint = "http://s3.test/secret" },
		} {
			q := linkRequest("a")
			change(q)
			refused(g.gateway, q, time.Time{}, want)
		}
		refused(g.gateway, linkRequest("a"), g.now().Add(time.Minute), "outlive your credential")
		wildcard := New(g.gateway.cfg)
		wildcard.addr = &net.TCPAddr{IP: net.IPv6unspecified, Port: 9000}
		refused(wildcard, linkRequest("a"), time.Time{}, "listens on all addresses")
	})
}
