package sigv4

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// canonicalBufferSize is a buffer size that fits most canonical requests without their session token.
const canonicalBufferSize = 512

// canonical returns the canonical request, which the signature covers.
func (c *Claim) canonical(r *http.Request) (string, error) {
	var b strings.Builder
	b.Grow(canonicalBufferSize + len(c.Token))
	b.WriteString(r.Method)
	b.WriteByte('\n')
	if r.URL.Path == "" {
		b.WriteByte('/')
	}
	escape(&b, r.URL.Path, true)
	b.WriteByte('\n')
	if err := canonicalQuery(&b, r.URL.RawQuery); err != nil {
		return "", err
	}
	b.WriteByte('\n')
	for _, name := range c.headers {
		b.WriteString(name)
		b.WriteByte(':')
		for i, value := range headerValues(r, name) {
			if i > 0 {
				b.WriteByte(',')
			}
			writeTrimmed(&b, value)
		}
		b.WriteByte('\n')
	}
	b.WriteByte('\n')
	b.WriteString(strings.Join(c.headers, ";"))
	b.WriteByte('\n')
	b.WriteString(c.payload)
	return b.String(), nil
}

// headerValues returns the values of a header, including the headers that package http moves into
// fields of the request.
func headerValues(r *http.Request, name string) []string {
	if name == "host" {
		return []string{r.Host}
	}
	values := r.Header.Values(name)
	if len(values) > 0 {
		return values
	}
	switch {
	case name == "content-length" && r.ContentLength >= 0:
		return []string{strconv.FormatInt(r.ContentLength, 10)}
	case name == "transfer-encoding":
		return r.TransferEncoding
	}
	return nil
}

// writeTrimmed writes value without leading and trailing spaces, and collapses runs of spaces.
func writeTrimmed(b *strings.Builder, value string) {
	if !strings.Contains(value, "  ") && !strings.ContainsAny(value, "\t") {
		b.WriteString(strings.TrimSpace(value))
		return
	}
	for i, word := range strings.Fields(value) {
		if i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(word)
	}
}

// canonicalQuery writes the parameters in order, without the signature itself.
func canonicalQuery(b *strings.Builder, raw string) error {
	if raw == "" {
		return nil
	}
	var all []string
	for pair := range strings.SplitSeq(raw, "&") {
		name, value, _ := strings.Cut(pair, "=")
		k, err1 := url.QueryUnescape(name)
		v, err2 := url.QueryUnescape(value)
		if err1 != nil || err2 != nil {
			return s3err.InvalidURI
		}
		if pair == "" || k == "X-Amz-Signature" {
			continue
		}
		var one strings.Builder
		escape(&one, k, false)
		one.WriteByte('=')
		escape(&one, v, false)
		all = append(all, one.String())
	}
	slices.SortFunc(all, comparePairs)
	for i, pair := range all {
		if i > 0 {
			b.WriteByte('&')
		}
		b.WriteString(pair)
	}
	return nil
}

// comparePairs orders name=value pairs by name and then by value. For example, "a=" sorts before
// "a-b=", although "-" sorts before "=".
func comparePairs(x, y string) int {
	xName, xValue, _ := strings.Cut(x, "=")
	yName, yValue, _ := strings.Cut(y, "=")
	if c := strings.Compare(xName, yName); c != 0 {
		return c
	}
	return strings.Compare(xValue, yValue)
}

const upperHex = "0123456789ABCDEF"

// escape writes s, encoding every byte that is not an unreserved character as %XX.
func escape(b *strings.Builder, s string, path bool) {
	for i := range len(s) {
		switch c := s[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-', c == '.', c == '_', c == '~', c == '/' && path:
			b.WriteByte(c)
		default:
			b.WriteByte('%')
			b.WriteByte(upperHex[c>>4])
			b.WriteByte(upperHex[c&15])
		}
	}
}
