package metrics

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/transport/auth"
)

// Bounds of a token, in bytes.
const (
	minToken = 16
	maxToken = 1 << 10

	maxTokenFile = 4 * maxToken // leaves room for UTF-16 and blank lines
)

// Token is the bearer token that a scraper must present. A nil Token disables authentication, which
// is allowed only on loopback addresses.
type Token struct {
	sum   [sha256.Size]byte
	audit *audit.Log // audit records refused requests. It may be nil.
}

// LoadToken reads a token from a file, which must not be accessible to all users. The token is one
// line of 16 to 1,024 printable ASCII characters without spaces.
func LoadToken(fsys files.FS, path string) (*Token, error) {
	text, err := auth.LoadSecret(fsys, path, maxTokenFile)
	if err != nil {
		return nil, err
	}
	text = bytes.TrimSpace(text) // a valid token contains no white space
	if len(text) < minToken || len(text) > maxToken || bytes.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, &foci.Error{
			Kind: foci.Invalid, Op: "metrics", Where: path, Msg: "the file's content is not a valid token: want one line of 16 to 1024 ASCII characters without spaces",
			Fix: "create a token with openssl rand -hex 32",
		}
	}
	return &Token{sum: sha256.Sum256(text)}, nil
}

// allows reports whether a request carries the token. It compares hashes in constant time, so the
// timing reveals nothing about the token.
func (t *Token) allows(r *http.Request) bool {
	kind, given, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	sum := sha256.Sum256([]byte(given))
	return strings.EqualFold(kind, "Bearer") && subtle.ConstantTimeCompare(sum[:], t.sum[:]) == 1
}

// guard wraps next so that requests without the token get 401.
func (t *Token) guard(next http.Handler) http.Handler {
	if t == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !t.allows(r) {
			t.audit.Denied(audit.Entry{Interface: audit.Metrics, Action: r.Pattern, Address: r.RemoteAddr, Reason: "the token is missing or wrong"})
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, "a bearer token is needed", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// checkExposure rejects a non-loopback address unless a token is required.
func checkExposure(addr string, token bool) error {
	if token || Loopback(addr) {
		return nil
	}
	return &foci.Error{
		Kind: foci.Denied, Op: "metrics", Where: addr, Msg: "without a token, other machines could read node names, addresses and usage figures at this address",
		Fix: "set a token file with metrics_token or --metrics-token, or listen on 127.0.0.1",
	}
}
