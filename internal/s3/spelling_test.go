package s3

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestHeaderSpelling calls the handler directly, because Go's HTTP client changes the spelling of header names.
func TestHeaderSpelling(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newTestSite(t, "spelling", siteIndex, "index.html")
		s.putPolicy(s.name, allowPublicRead)
		s.want(s.do("PUT", "/spelling?versioning", versioningXML("Enabled")), 200, "")
		check := func(r *http.Request, status int, want ...string) {
			t.Helper()
			w := httptest.NewRecorder()
			r.TLS = new(tls.ConnectionState) // A customer key needs HTTPS.
			sigv4.Sign(r, s.pair.AccessKey, s.pair.SecretKey, "UNSIGNED-PAYLOAD", time.Now())
			s.s.ServeHTTP(w, r)
			sent := w.Result().Header
			for _, name := range append(want, "x-amz-request-id", "x-amz-id-2", "Server") {
				if _, ok := sent[name]; !ok || w.Code != status {
					t.Errorf("%s %s: got %d %v, want %d with %s", r.Method, r.URL, w.Code, sent, status, name)
				}
			}
			for name := range sent {
				if name == "Etag" || strings.HasPrefix(name, "X-Amz") {
					t.Errorf("%s %s: AWS does not use the spelling %s", r.Method, r.URL, name)
				}
			}
		}
		const key = "/spelling/a"
		check(s.request("PUT", key, "content", "X-Amz-Meta-Camel-Case: 1"), 200, "ETag", "x-amz-version-id", "x-amz-checksum-crc64nvme")
		check(s.request("HEAD", key, ""), 200, "ETag", "x-amz-meta-camel-case", "Last-Modified", "Accept-Ranges", "Content-Length")
		check(s.request("GET", key, "", "Range: bytes=0-1"), 206, "ETag", "Content-Range", "Content-Type")
		check(s.request("GET", key, "", "If-None-Match: *"), 304, "ETag")
		check(s.request("PUT", key+"?tagging", "<Tagging><TagSet></TagSet></Tagging>"), 200, "x-amz-version-id")
		check(s.request("PUT", key+"?partNumber=1&uploadId="+s.begun(key), "part"), 200, "ETag")
		check(s.request("PUT", "/spelling/b", "", "X-Amz-Copy-Source: "+key), 200, "x-amz-copy-source-version-id")
		check(s.request("DELETE", key, ""), 204, "x-amz-delete-marker")
		check(s.request("GET", key, ""), 404, "x-amz-delete-marker")
		check(s.request("HEAD", "/spelling", ""), 200, "x-amz-bucket-region")
		check(s.request("POST", "/?Action=Unknown&Version=2011-06-15", ""), 400, "x-amzn-RequestId")
		check(s.request("PUT", key, "secret", newCustomer().key...), 200, "x-amz-server-side-encryption-customer-key-MD5")

		page := s.request("GET", "/", "")
		page.Host = "spelling.sites.test"
		check(page, 200, "ETag")
		page.Method = "POST"
		check(page, 405, "x-amz-error-code", "Allow")
	})
}
