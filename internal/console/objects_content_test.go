package console

import (
	"bufio"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

func testUpload(t *testing.T, _ *testCluster, f *fixture) {
	o := refOf("uploads", "site/index.HTML")
	to := uploadURL(o)
	f.send(t, "POST", f.url(to), strings.NewReader("forged")).want(t, http.StatusForbidden, "CSRF")
	f.upload(t, "GET", to, nil, uploadReady, "")
	f.upload(t, "POST", to, strings.NewReader("first"), uploadStored, "5 B")
	if info, err := f.session.Stat(t.Context(), o.Name); err != nil || objmeta.Of(&info).ContentType != "text/html" {
		t.Errorf("the metadata is %s, error %v; want the type text/html", info.Meta, err)
	}
	f.upload(t, "GET", to, nil, uploadExists, "5 B")
	f.upload(t, "POST", to, strings.NewReader("unasked"), uploadExists, "")
	f.wantObject(t, o, "first")
	large := strings.Repeat("0123456789", foci.MaxPayload/10+1)
	f.upload(t, "POST", to+"&replace=1", strings.NewReader(large), uploadStored, "")
	f.wantObject(t, o, large)

	empty := refOf("uploads", "empty")
	f.upload(t, "POST", uploadURL(empty), nil, uploadStored, "0 B")
	f.get(t, empty.URL("object")).want(t, http.StatusOK, "The object is empty")
	f.get(t, empty.URL("download")).want(t, http.StatusOK)
	f.upload(t, "POST", uploadURL(refOf("uploads", strings.Repeat("k", foci.MaxKeyLen+1))), strings.NewReader(large), uploadFailed, "bytes long")
}

func testTruncatedUpload(t *testing.T, c *testCluster, f *fixture) {
	o := refOf("truncated", "a")
	f.putObject(t, o, "kept")
	for _, sent := range []int{0, 10, 2 * foci.MaxPayload} {
		conn, err := c.Network.Dial(t.Context(), "tcp", f.server.listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		g := f.site.guard
		_, err = fmt.Fprintf(conn, "POST %s&replace=1 HTTP/1.1\r\nHost: localhost\r\nCookie: %s=%s\r\n%s: %s\r\nContent-Length: %d\r\n\r\n%s",
			g.prefix+uploadURL(o), sessionCookie, g.session, csrfHeader, g.csrf, sent+1, strings.Repeat("x", sent))
		if err != nil || conn.(interface{ CloseWrite() error }).CloseWrite() != nil {
			t.Fatal("cannot send the request:", err)
		}
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		if reply, _ := io.ReadAll(resp.Body); !strings.Contains(string(reply), "Not stored") {
			t.Errorf("after %d bytes, the reply is %s", sent, reply)
		}
		f.wantObject(t, o, "kept")
	}
}

func testDownloadRanges(t *testing.T, _ *testCluster, f *fixture) {
	o := refOf("ranges", "a")
	f.putObject(t, o, "old content")
	stale := f.get(t, o.URL("download")).Header.Get("ETag")
	f.putObject(t, o, "0123456789")
	current := f.do(t, "HEAD", o.URL("download"), nil).Header.Get("ETag")
	for _, c := range []struct {
		ranges, ifRange    string
		status             int
		body, contentRange string
	}{
		{"bytes=2-4", "", 206, "234", "bytes 2-4/10"},
		{"bytes=-2", "", 206, "89", "bytes 8-9/10"},
		{"bytes=7-", current, 206, "789", "bytes 7-9/10"},
		{"bytes=7-", stale, 200, "0123456789", ""},
		{"bytes=0-1,3-4", "", 200, "0123456789", ""},
		{"bytes=10-", "", 416, "", "bytes */10"},
	} {
		r := f.do(t, "GET", o.URL("download"), nil, "Range", c.ranges, "If-Range", c.ifRange)
		if r.Status != c.status || r.Body != c.body || r.Header.Get("Content-Range") != c.contentRange {
			t.Errorf("%+v: got %+v", c, r)
		}
	}
	f.do(t, "GET", o.URL("download"), nil, "Range", "bytes=7-", "If-Match", current).want(t, http.StatusPartialContent, "789")
	f.do(t, "GET", o.URL("download"), nil, "Range", "bytes=7-", "If-Match", stale).want(t, http.StatusPreconditionFailed)
}

func testFailedDownload(t *testing.T, c *testCluster, f *fixture) {
	const size = 12 * foci.MaxPayload // The size exceeds the client's read-ahead and the sockets' buffers.
	o := refOf("failing", "a")
	f.putObject(t, o, strings.Repeat("x", size))
	reader := c.console(t, "*=r")
	resp, err := reader.http.Get(reader.url(o.URL("download")))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	_ = reader.client.Close()
	if n, err := io.Copy(io.Discard, resp.Body); err == nil || resp.ContentLength != size {
		t.Errorf("read %d of %d bytes with error %v, want an error", n, resp.ContentLength, err)
	}
}

func testStoredScripts(t *testing.T, _ *testCluster, f *fixture) {
	const script = "<script>alert(1)</script>"
	for _, c := range []struct{ key, storedType, content, imageType string }{
		{"a.html", "text/html", "<!doctype html></pre>" + script, ""},
		{"a.svg", "image/svg+xml", `<svg xmlns="http://www.w3.org/2000/svg">` + script + "</svg>", ""},
		{"html.png", "image/png", script, ""},
		{"a.js", "text/javascript", "alert(1)", ""},
		{"png.html", "text/html", "\x89PNG\r\n\x1a\n" + script, "image/png"},
	} {
		o := refOf("scripts", c.key)
		a := objmeta.Attributes{ContentType: c.storedType, ContentDisposition: "inline", Metadata: map[string]string{"note": script}}
		if _, err := f.session.Put(t.Context(), o.Name, strings.NewReader(c.content), -1, client.PutOptions{Meta: a.Encode}); err != nil {
			t.Fatal(err)
		}
		page, image, download := f.get(t, o.URL("object")), f.get(t, o.URL("image")), f.get(t, o.URL("download"))
		page.wantNot(t, script)
		served := map[string]response{"application/octet-stream": download}
		if c.imageType == "" {
			page.want(t, http.StatusOK, "preview-text")
			image.want(t, http.StatusBadRequest)
		} else {
			page.want(t, http.StatusOK, "preview-image")
			served[c.imageType] = image
		}
		for want, r := range served {
			if h := r.Header; r.Body != c.content || h.Get("Content-Type") != want || h.Get("X-Content-Type-Options") != "nosniff" ||
				!strings.Contains(h.Get("Content-Security-Policy"), "sandbox") {
				t.Errorf("%s is served as %+v, want %s in a sandbox", c.key, r, want)
			}
		}
		if got := download.Header.Get("Content-Disposition"); got != "attachment; filename="+c.key {
			t.Errorf("%s has the disposition %q", c.key, got)
		}
	}
}

func testSpecialObjects(t *testing.T, _ *testCluster, f *fixture) {
	f.setUpBucket(t, "special", client.BucketSettings{Versioning: client.VersioningEnabled})
	for _, e := range []client.Encryption{{Key: testcluster.NamedKey}, {Customer: true}} {
		o := refOf("special", e.String())
		for _, content := range []string{"stored bytes 1", "stored bytes 2"} {
			if _, err := f.session.Put(t.Context(), o.Name, strings.NewReader(content), -1, client.PutOptions{Encryption: e}); err != nil {
				t.Fatal(err)
			}
		}
		f.confirm(t, f.get(t, o.URL("object")).actions("restore")[0], nil).want(t, http.StatusSeeOther)
		if info, err := f.session.Stat(t.Context(), o.Name); err != nil || info.Encryption != e {
			t.Errorf("the restored version has the encryption %v, error %v; want %v", info.Encryption, err, e)
		}
		page := f.get(t, o.URL("object"))
		if e.Customer {
			page.want(t, http.StatusOK, "SSE-C")
			page.wantNot(t, "stored bytes", "/buckets/download", "/buckets/share")
			f.get(t, o.URL("download")).wantNot(t, "stored bytes")
		} else {
			page.want(t, http.StatusOK, "stored bytes 1", testcluster.NamedKey)
		}
		f.confirm(t, page.actions("delete")[0], nil).want(t, http.StatusSeeOther)
	}

	// New metadata is encrypted under the bucket's default, but the chunks of an older object stay plain.
	old := refOf("special", "plain chunks")
	f.putObject(t, old, strings.Repeat("x", foci.MaxPayload+1))
	if err := f.client.SetBucket(t.Context(), "special", client.BucketSettings{Encryption: &client.Encryption{Key: client.DefaultKey}}); err != nil {
		t.Fatal(err)
	}
	if _, err := f.session.SetMeta(t.Context(), old.Name, "", func([]byte) ([]byte, error) { return []byte("{}"), nil }); err != nil {
		t.Fatal(err)
	}
	f.get(t, old.URL("object")).want(t, http.StatusOK, `<dt>Encryption</dt><dd><span class="muted">None`)

	log := refOf("logs", "a")
	for _, line := range []string{"one,", "two"} {
		if _, err := f.session.Append(t.Context(), log.Name, strings.NewReader(line), -1); err != nil {
			t.Fatal(err)
		}
	}
	page := f.get(t, log.URL("object"))
	page.want(t, http.StatusOK, "one,two", "Appends")
	f.confirm(t, page.actions("delete")[0], nil).want(t, http.StatusSeeOther)
	f.wantObject(t, log, "")
}

func TestObjectPreview(t *testing.T) {
	for _, c := range []struct {
		head string
		size int64
		want objectPreview
	}{
		{"añ", 3, objectPreview{Text: "añ"}},
		{"a\xf0\x9f\x98", 9, objectPreview{Text: "a", Truncated: true}},
		{"GIF89a", maxPreviewImage, objectPreview{Image: true}},
	} {
		if got := previewOf([]byte(c.head), c.size); got != c.want {
			t.Errorf("%q: got %+v, want %+v", c.head, got, c.want)
		}
	}
	for head, size := range map[string]int64{"a\xf0\x9f\x98": 4, "a\x00b": 3, "GIF89a": maxPreviewImage + 1} {
		if got := previewOf([]byte(head), size); got.Reason == "" {
			t.Errorf("%q has the preview %+v, want none", head, got)
		}
	}
}

func FuzzDownloadName(f *testing.F) {
	for _, key := range []string{"a/b.txt", "..", "a/../", `..\..\a`, "a\r\nSet-Cookie: b", "gpj.\u202eexe", `a";b`, "語", "/"} {
		f.Add(key)
	}
	f.Fuzz(func(t *testing.T, key string) {
		name := downloadName(key)
		if strings.Trim(name, ".") == "" || strings.ContainsAny(name, "/\\\r\n\u202e") || !utf8.ValidString(name) {
			t.Fatalf("the key %q is saved as %q", key, name)
		}
		header := mime.FormatMediaType("attachment", map[string]string{"filename": name})
		if _, params, err := mime.ParseMediaType(header); err != nil || params["filename"] != name {
			t.Fatalf("the header %q does not name %q: %v", header, name, err)
		}
	})
}
