package s3

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// A client that goes away in the middle of an answer leaves no memory held.
func TestClientGoneDuringGet(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("gone-test")
		d.store("/gone-test/a", strings.Repeat("x", 24<<20))
		for range testmain.Size(3, 8) {
			r := d.request("GET", "/gone-test/a", "")
			signed(d, r)
			res, err := d.http.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(res.Body, make([]byte, 1000)); err != nil {
				t.Error(err)
			}
			_ = res.Body.Close() // closes the connection: there is more
		}
		testwait.True(t, time.Minute, "all memory is given back", func() bool {
			reserved, _ := d.s.budget.Reads.Usage()
			return reserved == 0
		})
	})
}

// An object that is overwritten while a client reads it is read as it was, or not to its end.
func TestOverwrittenDuringGet(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("overwritten-test")
		const size = 24 << 20
		for _, header := range []string{"", "bytes=1-"} {
			d.store("/overwritten-test/a", strings.Repeat("a", size))
			r := d.request("GET", "/overwritten-test/a", "", "Range: "+header)
			signed(d, r)
			res, err := d.http.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			first := make([]byte, 1000)
			_, err = io.ReadFull(res.Body, first)
			d.store("/overwritten-test/a", strings.Repeat("b", size))
			rest, errRest := io.ReadAll(res.Body)
			_ = res.Body.Close()
			if err != nil || strings.Trim(string(first)+string(rest), "a") != "" {
				t.Errorf("range %q: %v, content of two versions", header, err)
			}
			if errRest == nil && int64(len(first)+len(rest)) != res.ContentLength {
				t.Errorf("range %q: %d bytes, want %d", header, len(first)+len(rest), res.ContentLength)
			}
		}
	})
}

// A client that does not end its headers is given up.
func TestHalfAHeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		conn := d.connect()
		if _, err := io.WriteString(conn, "GET /a HTTP/1.1\r\nHost: a\r\nX-Amz-Da"); err != nil {
			t.Fatal(err)
		}
		if err := conn.SetReadDeadline(time.Now().Add(headerTimeout + time.Second)); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(conn); err != nil {
			t.Errorf("the connection is still open: %q, %v", got, err)
		}
	})
}

// What is too large is refused before it is sent.
func TestTooLargeBody(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("large-test")
		id := d.begun("/large-test/a")
		for _, target := range []string{"/large-test/a", "/large-test/a?partNumber=1&uploadId=" + id} {
			r := d.request("PUT", target, "", "X-Amz-Content-Sha256: UNSIGNED-PAYLOAD")
			signed(d, r)
			conn := d.connect()
			var manifest strings.Builder
			fmt.Fprintf(&manifest, "PUT %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\nExpect: 100-continue\r\nConnection: close\r\n", r.URL.RequestURI(), r.Host, int64(request.MaxContent)+1)
			_ = r.Header.Write(&manifest) // writes to memory
			if _, err := io.WriteString(conn, manifest.String()+"\r\n"); err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(conn)
			if err != nil || !strings.HasPrefix(string(got), "HTTP/1.1 400 ") || !strings.Contains(string(got), "EntityTooLarge") {
				t.Errorf("%.500q, %v", got, err)
			}
			_ = conn.Close()
		}
		d.want(d.do("PUT", "/large-test/a?partNumber=10001&uploadId="+id, "x"), 400, "InvalidArgument")
	})
}

// A request counts for a quarter of an hour, whatever it is for.
func TestSkewedDates(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("skewed-test")
		for skew, status := range map[time.Duration]int{-16 * time.Minute: 403, -14 * time.Minute: 200, 14 * time.Minute: 200, 16 * time.Minute: 403} {
			r := d.request("PUT", "/skewed-test/a", "x", "X-Amz-Content-Sha256: UNSIGNED-PAYLOAD")
			sigv4.Sign(r, d.pair.AccessKey, d.pair.SecretKey, "UNSIGNED-PAYLOAD", time.Now().Add(skew))
			want := ""
			if status == 403 {
				want = "RequestTimeTooSkewed"
			}
			d.want(d.send(r), status, want)
		}
	})
}

// Nobody reaches anything without a signature, unless a policy or an ACL says so, and a policy
// denies also those who may do everything.
func TestPublicBuckets(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("public-test")
		d.want(d.do("PUT", "/public-test/open/a", "x"), 200, "")
		d.want(d.do("PUT", "/public-test/b", "y"), 200, "")
		get := func(target string) answer { return d.send(d.request("GET", target, "")) }
		d.want(get("/public-test/open/a"), 403, "AccessDenied")
		allow := `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::public-test/open/*"},` +
			`{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::public-test/*"}]}`
		d.want(d.do("PUT", "/public-test?policy", allow), 204, "")
		d.want(get("/public-test/open/a"), 200, "x")
		d.want(get("/public-test/b"), 403, "AccessDenied")
		d.want(get("/public-test"), 403, "AccessDenied")
		d.want(get("/"), 403, "AccessDenied")
		d.want(get("/foci.s3/policy/public-test"), 403, "AccessDenied")
		d.want(d.send(d.request("PUT", "/public-test/open/a", "z")), 403, "AccessDenied")
		d.want(d.do("DELETE", "/public-test/b", ""), 403, "explicit deny")
		d.want(d.do("POST", "/public-test?delete", "<Delete><Object><Key>b</Key></Object></Delete>"), 200, "<Code>AccessDenied</Code>")
		d.want(d.do("PUT", "/public-test?policy", strings.Replace(allow, "s3:DeleteObject", "s3:DeleteObjectVersion", 1)), 204, "")
		const one = "<Delete><Object><Key>b</Key><VersionId>null</VersionId></Object></Delete>"
		d.want(d.do("DELETE", "/public-test/b?versionId=null", ""), 403, "explicit deny")
		d.want(d.do("POST", "/public-test?delete", one), 200, "<Code>AccessDenied</Code>")
		d.want(d.do("DELETE", "/public-test?policy", ""), 204, "")
		d.want(d.do("PUT", "/public-test?acl", "", "X-Amz-Acl: public-read"), 400, "AccessControlListNotSupported")
		d.want(d.do("PUT", "/public-test?ownershipControls", "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>"), 200, "")
		d.want(d.do("PUT", "/public-test?acl", "", "X-Amz-Acl: public-read"), 200, "")
		d.want(get("/public-test/b"), 403, "AccessDenied")
		d.want(get("/public-test"), 200, "<Key>b</Key>")
		d.want(d.send(d.request("PUT", "/public-test/b", "z")), 403, "AccessDenied")
		d.want(d.do("PUT", "/public-test?acl", "", "X-Amz-Acl: private"), 200, "")
		d.want(get("/public-test"), 403, "AccessDenied")
	})
}

// Lifecycle rules remove what is old enough, and one of two servers runs them.
func TestLifecycle(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.versioned("lifecycle-test")
		const rules = `<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>logs/</Prefix></Filter><Expiration><Days>2</Days></Expiration>` +
			`<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration>` +
			`<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>`
		d.want(d.do("PUT", "/lifecycle-test?lifecycle", strings.Replace(rules, "<Days>2", "<Days>-1", 1)), 400, "InvalidArgument")
		d.want(d.do("PUT", "/lifecycle-test?lifecycle", strings.Replace(rules, "<Expiration>", "<Transition/><Expiration>", 1)), 501, "NotImplemented")
		d.want(d.do("PUT", "/lifecycle-test?lifecycle", rules), 200, "")
		for _, key := range []string{"logs/a", "logs/a", "kept"} {
			d.want(d.do("PUT", "/lifecycle-test/"+key, "x"), 200, "")
		}
		id := d.begun("/lifecycle-test/logs/b")
		after := func(days int) []string {
			t.Helper()
			if err := d.s.runRules(t.Context(), time.Now().Add(time.Duration(days)*24*time.Hour)); err != nil {
				t.Fatal(err)
			}
			return d.versions("lifecycle-test", 100)
		}
		if got := after(0); len(got) != 3 {
			t.Errorf("today: %q", got)
		}
		d.want(d.do("GET", "/lifecycle-test/logs/b?uploadId="+id, ""), 200, "")
		if got := after(3); len(got) != 4 { // a delete marker above both
			t.Errorf("after 3 days: %q", got)
		}
		d.want(d.do("GET", "/lifecycle-test/logs/a", ""), 404, "NoSuchKey")
		d.want(d.do("GET", "/lifecycle-test/logs/b?uploadId="+id, ""), 404, "NoSuchUpload")
		d.want(d.do("GET", "/lifecycle-test/kept", ""), 200, "x")
		if got := after(5); len(got) != 2 {
			t.Errorf("after 5 days: %q", got)
		}
		d.versioning("lifecycle-test", s3xml.Suspended)
	})
}
