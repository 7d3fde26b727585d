package request

import (
	"encoding/base64"
	"net/url"
	"strconv"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// MaxKeys is the largest number of entries in one page of a listing.
const MaxKeys = 1000

// KeyEncoder returns the function that encodes keys in a listing. Clients may ask for URL encoding,
// because XML cannot represent every character.
func (r *Request) KeyEncoder() (func(string) string, error) {
	switch r.Query.Get("encoding-type") {
	case "":
		return func(s string) string { return s }, nil
	case "url":
		return encodeKey, nil
	}
	return nil, s3err.InvalidArgument.With("Invalid Encoding Method specified in Request")
}

var keyEscapes = strings.NewReplacer("+", "%20", "%2F", "/")

func encodeKey(s string) string { return keyEscapes.Replace(url.QueryEscape(s)) }

// Limit parses a parameter that limits the number of results. maxValue is both the
// parameter's default and its maximum.
func (r *Request) Limit(parameter string, maxValue int) (int, error) {
	text := r.Query.Get(parameter)
	if text == "" {
		return maxValue, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	switch {
	case err != nil:
		return 0, s3err.Argument(parameter, text, "Provided %.50s not an integer or within integer range", text)
	case n < 0:
		return 0, s3err.Argument(parameter, text, "Argument %.20s must be an integer between 0 and %d", text, 1<<31-1)
	}
	return min(int(n), maxValue), nil
}

// Token returns the key in the continuation token, after which the listing resumes.
func (r *Request) Token() (after string, err error) {
	text := r.Query.Get("continuation-token")
	encoded, ok := strings.CutPrefix(text, encodedToken)
	if !ok && (text != "" || !r.Query.Has("continuation-token")) {
		return text, nil
	}
	b, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || len(b) == 0 {
		return "", s3err.Argument("continuation-token", text, "The continuation token provided is incorrect")
	}
	return string(b), nil
}

// encodedToken is the prefix of base64-encoded tokens, used for keys that are not safe in XML.
const encodedToken = "~"

// NewToken returns the continuation token for a key: the key itself if it is safe in XML, and
// otherwise its encoding.
func NewToken(after string) string {
	if strings.HasPrefix(after, encodedToken) || strings.ContainsFunc(after, func(r rune) bool { return r < ' ' || r > '~' }) {
		return encodedToken + base64.RawURLEncoding.EncodeToString([]byte(after))
	}
	return after
}

// MarkerGroup returns the marker if it is a common prefix, which stands for all of its keys.
// Otherwise it returns "".
func MarkerGroup(marker, prefix, delimiter string) string {
	if strings.HasPrefix(marker, prefix) && CommonPrefix(marker, prefix, delimiter) == marker {
		return marker
	}
	return ""
}

// CommonPrefix returns key up to and including the first delimiter after prefix, or "" if there is
// no such delimiter.
func CommonPrefix(key, prefix, delimiter string) string {
	if delimiter == "" {
		return ""
	}
	at := strings.Index(key[len(prefix):], delimiter)
	if at < 0 {
		return ""
	}
	return key[:len(prefix)+at+len(delimiter)]
}
