package sigv4

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

// A body in chunks never gives more than it has, and never panics.
func FuzzChunks(f *testing.F) {
	for _, trailer := range []bool{false, true} {
		_, body := chunked(trailer)
		f.Add(body[len(body)-1500:], trailer)
	}
	f.Add("3\r\nabc\r\n0\r\nx-amz-checksum-crc32:AAAAAA==\r\n\r\n", false)
	f.Add("ffffffffffffffff\r\n", false)
	f.Add("-1;chunk-signature=\r\n\r\n", true)
	f.Fuzz(func(t *testing.T, body string, signed bool) {
		c := &Claim{payload: unsignedTrailer, key: []byte("k")}
		if signed {
			c.payload = signedWithTrails
		}
		b := c.Body(strings.NewReader(body))
		n, err := io.Copy(io.Discard, b)
		if n > int64(len(body)) {
			t.Errorf("%d bytes of %d", n, len(body))
		}
		if err == nil && signed {
			t.Error("nobody has signed this")
		}
	})
}

// What a request claims is read without a panic, and never verified without the secret.
func FuzzClaim(f *testing.F) {
	r, _ := chunked(false)
	f.Add(r.Header.Get("Authorization"), "20130524T000000Z", emptyHash, "/a", "prefix=J")
	f.Add("", "", "", "/", "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=a%2F20130524%2F%2Fs3%2Faws4_request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=1&X-Amz-SignedHeaders=host&X-Amz-Signature=00")
	f.Add("AWS4-HMAC-SHA256 Credential=////,SignedHeaders=;,Signature=", "", unsigned, "", "%zz")
	f.Fuzz(func(t *testing.T, authorization, date, payload, path, query string) {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.URL = &url.URL{Path: path, RawQuery: query}
		r.Header = http.Header{"Authorization": {authorization}, "X-Amz-Date": {date}, "X-Amz-Content-Sha256": {payload}}
		values, _ := url.ParseQuery(query)
		c, err := Parse(r, values, exampleTime)
		if err != nil || c == nil {
			return
		}
		if c.Verify(r, NewSecrets("a secret that no input has")) == nil {
			t.Error("it is verified")
		}
	})
}
