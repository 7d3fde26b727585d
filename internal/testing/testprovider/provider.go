// Package testprovider runs a small OpenID provider on the loopback address of [bubble.Net], for tests. It serves
// discovery, keys, UserInfo and the authorization code flow with PKCE.
//
// The server has its own goroutines. Provider.mu is never held with another lock.
package testprovider

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/oauth2"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// The provider's only client.
const (
	ClientID     = "foci"
	ClientSecret = "test-client-secret"
)

// Claims holds the claims of a token.
type Claims = map[string]any

// Provider is a running provider. It is safe for concurrent use.
type Provider struct {
	server *httptest.Server

	mu          sync.Mutex
	key         jose.JSONWebKey
	down        bool
	bearer      string
	keyRequests int
	discovery   Claims           // discovery replaces fields of the discovery document.
	userInfo    Claims           // userInfo is the response of the UserInfo endpoint.
	grants      map[string]grant // grants is indexed by the authorization code.
}

// grant is an authorization that has not been exchanged for a token yet.
type grant struct {
	request url.Values
	token   func(nonce string) string
}

// Start starts a provider that serves HTTP until the test ends.
func Start(t testing.TB) *Provider { return start(t, bubble.Server) }

// StartTLS is like [Start] with HTTPS; see [Provider.CA].
func StartTLS(t testing.TB) *Provider { return start(t, bubble.TLSServer) }

func start(t testing.TB, serve func(testing.TB, http.Handler) *httptest.Server) *Provider {
	p := &Provider{key: newKey(), discovery: Claims{}, grants: map[string]grant{}}
	p.server = serve(t, http.HandlerFunc(p.serve))
	return p
}

func newKey() jose.JSONWebKey {
	return jose.JSONWebKey{Key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), KeyID: rand.Text(), Algorithm: string(jose.ES256), Use: "sig"}
}

// must panics on an error, which only a bug in a test can cause.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Issuer returns the provider's URL.
func (p *Provider) Issuer() string { return p.server.URL }

// CA returns the certificate of a provider that [StartTLS] has started, in PEM format.
func (p *Provider) CA() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.server.Certificate().Raw}))
}

// Register adds the provider to a cluster, with its client ID and its client secret.
func (p *Provider) Register(t testing.TB, s *client.Session, name string, rules ...openid.Rule) {
	t.Helper()
	definition := openid.Provider{Name: name, Issuer: p.Issuer(), ClientID: ClientID, Rules: rules}
	if err := (openid.Store{Session: s}).Add(t.Context(), definition, openid.Secrets{ClientSecret: new(ClientSecret)}); err != nil {
		t.Fatal(err)
	}
}

// Group returns a rule that gives a role to the members of a group.
func Group(group, role string) openid.Rule {
	return openid.Rule{Role: role, Claims: []openid.Match{{Claim: "groups", Value: group}}}
}

// GroupOverage returns the claims that Microsoft Entra sends in place of the groups when a person has too many groups.
func GroupOverage() Claims {
	return Claims{"_claim_names": Claims{"groups": "src1"}, "_claim_sources": Claims{"src1": Claims{"endpoint": "https://graph.example/groups"}}}
}

func (p *Provider) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

// RotateKey replaces the signing key, and withdraws the old key.
func (p *Provider) RotateKey() { p.locked(func() { p.key = newKey() }) }

// SetDown makes the provider respond to every request with 503, or ends that state.
func (p *Provider) SetDown(down bool) { p.locked(func() { p.down = down }) }

// RequireBearer makes the provider refuse requests without the given bearer token, as Kubernetes does.
func (p *Provider) RequireBearer(token string) { p.locked(func() { p.bearer = token }) }

// Advertise replaces a field of the discovery document.
func (p *Provider) Advertise(field string, value any) {
	p.locked(func() { p.discovery[field] = value })
}

// SetUserInfo sets the response of the UserInfo endpoint.
func (p *Provider) SetUserInfo(c Claims) { p.locked(func() { p.userInfo = c }) }

// KeyRequests returns how often the provider has served its keys.
func (p *Provider) KeyRequests() (n int) {
	p.locked(func() { n = p.keyRequests })
	return n
}

// Authorize simulates a person who logs in at authURL with a browser, and returns the callback's URL. The ID token has
// the given claims; see [Provider.Token].
func (p *Provider) Authorize(t testing.TB, authURL string, c Claims) *url.URL {
	t.Helper()
	return p.AuthorizeWith(t, authURL, func(nonce string) string { return p.Token(with(Claims{"nonce": nonce}, c)) })
}

// AuthorizeWith is like [Provider.Authorize], but the given function creates the ID token.
func (p *Provider) AuthorizeWith(t testing.TB, authURL string, token func(nonce string) string) *url.URL {
	t.Helper()
	q := must(url.Parse(authURL)).Query()
	if !strings.HasPrefix(authURL, p.Issuer()+"/authorize?") || q.Get("client_id") != ClientID || q.Get("response_type") != "code" ||
		q.Get("code_challenge_method") != "S256" || !strings.HasPrefix(q.Get("scope"), "openid") {
		t.Fatalf("the authorization request %s is malformed", authURL)
	}
	code := rand.Text()
	p.locked(func() { p.grants[code] = grant{q, token} })
	callback := must(url.Parse(q.Get("redirect_uri")))
	callback.RawQuery = url.Values{"code": {code}, "state": {q.Get("state")}}.Encode()
	return callback
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	status, body := p.respond(r)
	if create, ok := body.(func() any); ok { // Creating a token takes the lock.
		body = create()
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // The client may have gone.
}

func (p *Provider) respond(r *http.Request) (status int, body any) {
	_ = r.ParseForm() // A malformed form has no code.
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.down:
		return http.StatusServiceUnavailable, "down"
	case p.bearer != "" && r.Header.Get("Authorization") != "Bearer "+p.bearer:
		return http.StatusUnauthorized, "unauthorized"
	case r.URL.Path == "/.well-known/openid-configuration":
		base := p.Issuer()
		document := Claims{
			"issuer": base, "jwks_uri": base + "/keys", "authorization_endpoint": base + "/authorize",
			"token_endpoint": base + "/token", "userinfo_endpoint": base + "/userinfo",
		}
		maps.Copy(document, p.discovery)
		return http.StatusOK, document
	case r.URL.Path == "/keys":
		p.keyRequests++
		return http.StatusOK, jose.JSONWebKeySet{Keys: []jose.JSONWebKey{p.key.Public()}}
	case r.URL.Path == "/userinfo" && r.Header.Get("Authorization") == "Bearer "+accessToken:
		return http.StatusOK, p.userInfo
	case r.URL.Path == "/token":
		return p.exchange(r)
	}
	return http.StatusNotFound, "not found"
}

const accessToken = "test-access-token"

// exchange serves the token endpoint. The caller holds p.mu.
func (p *Provider) exchange(r *http.Request) (status int, body any) {
	if id, secret, _ := r.BasicAuth(); id != ClientID || secret != ClientSecret {
		return http.StatusUnauthorized, Claims{"error": "invalid_client"}
	}
	g, ok := p.grants[r.PostForm.Get("code")]
	delete(p.grants, r.PostForm.Get("code"))
	if !ok || r.PostForm.Get("redirect_uri") != g.request.Get("redirect_uri") ||
		oauth2.S256ChallengeFromVerifier(r.PostForm.Get("code_verifier")) != g.request.Get("code_challenge") {
		return http.StatusBadRequest, Claims{"error": "invalid_grant"}
	}
	return http.StatusOK, func() any {
		return Claims{"access_token": accessToken, "token_type": "Bearer", "id_token": g.token(g.request.Get("nonce"))}
	}
}
