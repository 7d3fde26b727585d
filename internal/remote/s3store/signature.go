package s3store

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// Stores disagree on how a signature covers the white space inside a header, such as the narrow space in the name of a
// macOS screenshot. No signature suits all stores, so an upload with such a header is retried with each white-space
// rule that gives a different signature.
var spaceRules = []func(value string) string{
	// minio-go, MinIO, SeaweedFS and rclone replace each run of any white space with one space.
	func(v string) string { return strings.Join(strings.Fields(v), " ") },
	// The specification of AWS merges only ASCII spaces.
	func(v string) string {
		return strings.Join(strings.FieldsFunc(v, func(r rune) bool { return r == ' ' }), " ")
	},
	// Garage changes nothing.
	func(v string) string { return v },
}

// signing is a context value that makes the transport sign a request again.
type signing struct {
	secretKey string
	rule      func(string) string
}

type signingKey struct{}

// withAnySignature sends the request that carries an upload's headers. While the store denies the request,
// withAnySignature sends it again with the next of the spaceRules.
func withAnySignature[T any](ctx context.Context, u *upload, send func(context.Context) (T, error)) (T, error) {
	result, err := send(ctx)
	if statusCode(err) != http.StatusForbidden { // The error codes differ.
		return result, err
	}
	keys, _ := u.Client.GetCreds() // A static key pair never fails.
	header := u.options.Header()
	names := slices.Collect(maps.Keys(header))
	for i, rule := range spaceRules[1:] {
		if statusCode(err) == http.StatusForbidden && canonicalHeaders(header, names, rule) != canonicalHeaders(header, names, spaceRules[i]) {
			result, err = send(context.WithValue(ctx, signingKey{}, signing{keys.SecretAccessKey, rule}))
		}
	}
	return result, err
}

// canonicalHeaders returns the lines with which a signature covers the named headers.
func canonicalHeaders(h http.Header, names []string, rule func(string) string) string {
	var b strings.Builder
	for _, name := range names {
		b.WriteString(name + ":" + rule(strings.Trim(strings.Join(h.Values(name), ","), " \t")) + "\n") // Package http trims a value too.
	}
	return b.String()
}

// authorization matches minio-go's header. Its groups are the text before the signature, the scope and the signed headers.
var authorization = regexp.MustCompile(`^(AWS4-HMAC-SHA256 Credential=.*/(\d{8}/[^/]*/s3/aws4_request), SignedHeaders=([^,]*), Signature=)`)

// resigned returns the request with another signature if its context has a [signing].
func resigned(req *http.Request) *http.Request {
	how, wanted := req.Context().Value(signingKey{}).(signing)
	if !wanted {
		return req
	}
	parts := authorization.FindStringSubmatch(req.Header.Get("Authorization"))
	if parts == nil { // The request is anonymous.
		return req
	}
	prefix, scope, names := parts[1], parts[2], parts[3]
	header := req.Header.Clone()
	header.Set("Host", cmp.Or(req.Host, req.URL.Host))
	canonical := strings.Join([]string{
		req.Method, s3utils.EncodePath(req.URL.Path), strings.ReplaceAll(req.URL.Query().Encode(), "+", "%20"),
		canonicalHeaders(header, strings.Split(names, ";"), how.rule), names, header.Get("X-Amz-Content-Sha256"),
	}, "\n")
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", req.Header.Get("X-Amz-Date"), scope, sha256.Sum256([]byte(canonical)))
	key := []byte("AWS4" + how.secretKey)
	for _, step := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(step))
		key = mac.Sum(nil)
	}
	req = req.Clone(req.Context())
	req.Header.Set("Authorization", prefix+hex.EncodeToString(key))
	return req
}
