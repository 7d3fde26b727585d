package sigv4

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Presign returns a URL for a GET request that is valid from now for the given time. The argument u holds
// the scheme, the host and the unescaped path, and query holds the request's own parameters.
func Presign(u url.URL, query url.Values, access, secret string, now time.Time, expires time.Duration) string {
	at := now.UTC().Format(timestamp)
	c := &Claim{date: at[:8], region: "us-east-1", payload: unsigned, headers: []string{"host"}}
	all := url.Values{
		"X-Amz-Algorithm": {algorithm}, "X-Amz-Credential": {access + "/" + c.scopeText()}, "X-Amz-Date": {at},
		"X-Amz-Expires": {strconv.FormatInt(int64(expires/time.Second), 10)}, "X-Amz-SignedHeaders": {"host"},
	}
	maps.Copy(all, query)
	u.RawQuery = strings.ReplaceAll(all.Encode(), "+", "%20")
	text, _ := c.canonical(&http.Request{Method: http.MethodGet, URL: &u, Host: u.Host}) // fails only for a malformed query
	sum := sha256.Sum256([]byte(text))
	signature := sign(c.signingKey(secret), algorithm+"\n"+at+"\n"+c.scopeText()+"\n"+hex.EncodeToString(sum[:]))
	return u.Scheme + "://" + u.Host + linkPath(u.Path) + "?" + u.RawQuery + "&X-Amz-Signature=" + hex.EncodeToString(signature)
}

// linkPath escapes a path. Browsers and curl remove the segments "." and "..", even if the dots are escaped,
// so linkPath escapes the slashes of a path that has such a segment. The gateway decodes the path before it
// verifies the signature.
func linkPath(path string) string {
	hasDots := strings.Contains(path+"/", "/./") || strings.Contains(path+"/", "/../")
	var b strings.Builder
	b.WriteByte('/')
	escape(&b, strings.TrimPrefix(path, "/"), !hasDots)
	return b.String()
}
