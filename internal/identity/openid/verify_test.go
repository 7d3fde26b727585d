package openid_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testprovider"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// rig verifies the tokens of one provider that has no secrets, with a clock that only the test advances.
type rig struct {
	*testprovider.Provider
	t          *testing.T
	definition *openid.Provider
	verifier   *openid.Verifier
	now        time.Time
}

func newRig(t *testing.T, p *testprovider.Provider) *rig {
	definition := &openid.Provider{Name: "corp", Issuer: p.Issuer(), ClientID: testprovider.ClientID, Audiences: []string{"s3"}}
	return &rig{p, t, definition, openid.NewVerifier(openid.Store{}, nil, bubble.Net(t)), time.Now()}
}

func (r *rig) verify(token string) error {
	_, err := r.verifier.Verify(r.t.Context(), []*openid.Provider{r.definition}, token, r.now)
	return err
}

func (r *rig) accepts(token string) {
	r.t.Helper()
	if err := r.verify(token); err != nil {
		r.t.Fatal(err)
	}
}

func wantError(t *testing.T, err, cause error, text string) {
	t.Helper()
	if !errors.Is(err, cause) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %q with %q", err, cause, text)
	}
}

func TestBadTokensAreRefused(t *testing.T) {
	r := newRig(t, testprovider.Start(t))
	r.accepts(r.Token(nil))
	r.accepts(r.Token(testprovider.Claims{"aud": []string{"another", "s3"}, "nbf": r.now.Add(30 * time.Second).Unix()}))
	more := []testprovider.BadToken{
		{Name: "valid in two minutes", Token: r.Token(testprovider.Claims{"nbf": r.now.Add(2 * time.Minute).Unix()}), Reason: "not valid yet"},
		{Name: "no expiry", Token: r.Token(testprovider.Claims{"exp": nil}), Reason: "no expiry"},
		{Name: "no audience", Token: r.Token(testprovider.Claims{"aud": nil}), Reason: "audience"},
		{Name: "no subject", Token: r.Token(testprovider.Claims{"sub": nil}), Reason: "subject"},
		{Name: "line break in the subject", Token: r.Token(testprovider.Claims{"sub": "a\nb"}), Reason: "subject"},
		{Name: "too long", Token: r.Token(testprovider.Claims{"x": strings.Repeat("x", openid.MaxToken)}), Reason: "longer than"},
		{Name: "no token", Token: "some.other.text", Reason: "not a signed JSON Web Token"},
	}
	for _, bad := range append(r.BadTokens(nil), more...) {
		err, cause := r.verify(bad.Token), openid.ErrInvalid
		if bad.Name == "expired" {
			cause = openid.ErrExpired
		}
		if !errors.Is(err, cause) || foci.KindOf(err) != foci.Denied || !strings.Contains(err.Error(), bad.Reason) || strings.Contains(err.Error(), bad.Token) {
			t.Errorf("%s: got %v, want a denial with %q", bad.Name, err, bad.Reason)
		}
	}
}

func TestKeyRotation(t *testing.T) {
	r := newRig(t, testprovider.Start(t))
	first := r.Token(nil)
	r.accepts(first)
	r.RotateKey()
	second := r.Token(nil)
	r.accepts(second)
	wantError(t, r.verify(first), openid.ErrInvalid, "unknown key")

	// A withdrawn key stops working even if no token with the new key arrives.
	r.RotateKey()
	r.now = r.now.Add(openid.KeysMaxAge)
	testwait.True(t, 2*time.Minute, "the withdrawn key to be refused", func() bool { return errors.Is(r.verify(second), openid.ErrInvalid) })
}

func TestUnknownKeysDoNotFloodTheProvider(t *testing.T) {
	r := newRig(t, testprovider.Start(t))
	var flood sync.WaitGroup
	for range 8 {
		flood.Go(func() {
			for range 10 {
				wantError(t, r.verify(r.ForeignToken(nil)), openid.ErrInvalid, "unknown key")
			}
		})
	}
	flood.Wait()
	r.accepts(r.Token(nil))
	if n := r.KeyRequests(); n > 3 {
		t.Errorf("the provider got %d requests for its keys", n)
	}
	r.RotateKey()
	r.now = r.now.Add(2 * openid.DownloadInterval)
	r.accepts(r.Token(nil))
}

func TestCachedKeysOutliveAnOutage(t *testing.T) {
	r := newRig(t, testprovider.Start(t))
	token := r.Token(testprovider.Claims{"exp": r.now.Add(48 * time.Hour).Unix()})
	r.SetDown(true)
	wantError(t, r.verify(token), openid.ErrUnavailable, "HTTP status 503")
	r.SetDown(false)
	r.accepts(token)

	r.SetDown(true)
	r.now = r.now.Add(24 * time.Hour)
	r.accepts(token)
	wantError(t, r.verify(r.ForeignToken(nil)), openid.ErrUnavailable, "HTTP status 503")
	r.definition.Rules = []openid.Rule{testprovider.Group("a", "b")} // New rules must not drop the keys.
	r.accepts(token)
}

func serve(t *testing.T, h http.HandlerFunc) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

func TestOnlyRegisteredHostsAreContacted(t *testing.T) {
	p := testprovider.Start(t)
	var requests atomic.Int32
	other := serve(t, func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		http.Redirect(w, r, p.Issuer()+"/keys", http.StatusFound)
	})
	p.Advertise("jwks_uri", other+"/keys")
	r := newRig(t, p)
	wantError(t, r.verify(p.Token(nil)), openid.ErrUnavailable, "--allow-host")
	if requests.Load() > 0 {
		t.Error("a host was contacted that is not registered")
	}
	r.definition.Hosts = []string{other}
	wantError(t, r.verify(p.Token(nil)), openid.ErrUnavailable, "does not follow this redirect")
	r.definition.JWKS = p.Issuer() + "/keys"
	r.accepts(p.Token(nil))

	p.Advertise("authorization_endpoint", other+"/authorize")
	r = newRig(t, p)
	_, _, err := r.verifier.BeginLogin(t.Context(), r.definition, "http://localhost/callback", r.now)
	wantError(t, err, openid.ErrUnavailable, "not registered")
}

func TestBadResponsesAreRefused(t *testing.T) {
	r := newRig(t, testprovider.Start(t))
	for want, h := range map[string]http.HandlerFunc{
		"too large":       func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, openid.MaxResponse+1)) },
		"not a set":       func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"private":1}`)) },
		"HTTP status 403": func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "private", http.StatusForbidden) },
		"this redirect":   func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/again", http.StatusFound) },
	} {
		r.definition.JWKS = serve(t, h)
		err := r.verify(r.Token(nil))
		if wantError(t, err, openid.ErrUnavailable, want); err != nil && strings.Contains(err.Error(), "private") {
			t.Errorf("the error quotes the response: %v", err)
		}
	}
	r.definition.JWKS = ""
	r.Advertise("issuer", r.Issuer()+"/another")
	wantError(t, r.verify(r.Token(nil)), openid.ErrUnavailable, "did not match")
}

func TestProviderNeedsATrustedCertificate(t *testing.T) {
	r := newRig(t, testprovider.StartTLS(t))
	wantError(t, r.verify(r.Token(nil)), openid.ErrUnavailable, "certificate")
	r.definition.CA = r.CA()
	r.accepts(r.Token(nil))
}

func TestSharedAudienceNeedsAKnownClient(t *testing.T) {
	r := newRig(t, testprovider.Start(t))
	wantError(t, r.verify(r.Token(testprovider.Claims{"aud": "account", "azp": "wiki"})), openid.ErrInvalid, "audience mapper")
	r.definition.Audiences = []string{"account", "s3", "realm-management", r.Issuer() + "/userinfo"}
	for _, c := range []testprovider.Claims{
		{"aud": "account"},
		{"aud": "account", "azp": testprovider.ClientID},
		{"aud": "account", "azp": "s3"},
		{"aud": testprovider.ClientID, "azp": "wiki"},
		{"aud": []string{"account", "s3"}, "azp": "wiki"},
	} {
		r.accepts(r.Token(c))
	}
	for _, c := range []testprovider.Claims{
		{"aud": "account", "azp": "wiki"},
		{"aud": "account", "azp": "account"},
		{"aud": "account", "azp": []string{"wiki"}},
		{"aud": []string{"wiki", "realm-management", "account"}, "azp": "wiki"},
		{"aud": r.Issuer() + "/userinfo", "azp": "wiki"},
	} {
		wantError(t, r.verify(r.Token(c)), openid.ErrInvalid, "issued to the other client")
	}
}

func TestAdviceAboutHostsLeadsToAWorkingProvider(t *testing.T) {
	p, keys := testprovider.Start(t), testprovider.Start(t)
	p.Advertise("jwks_uri", keys.Issuer()+"/keys")
	p.Advertise("token_endpoint", "https://token.example/token")
	definition := newRig(t, p).definition
	for c := 'a'; c < 'k'; c++ { // The advice must stay complete if it is long.
		definition.Hosts = append(definition.Hosts, "https://"+strings.Repeat(string(c), 50)+".example")
	}
	hosts := len(definition.Hosts)
	for range 2 {
		_, err := definition.Check(t.Context(), bubble.Net(t), nil)
		if err == nil {
			t.Fatal("the check accepts a host that is not registered")
		}
		_, flags, _ := strings.Cut(err.Error(), "foci provider set corp --allow-host ")
		definition.Hosts = strings.Split(flags, " --allow-host ")
	}
	if _, err := definition.Check(t.Context(), bubble.Net(t), nil); err != nil || len(definition.Hosts) != hosts+2 {
		t.Fatalf("with the hosts %q: %v", definition.Hosts, err)
	}

	// The provider's text must not become a part of a command.
	p.Advertise("token_endpoint", "https://a;b/token")
	if _, err := definition.Check(t.Context(), bubble.Net(t), nil); err == nil || !strings.HasSuffix(err.Error(), " --allow-host URL") {
		t.Errorf("got %v", err)
	}
}
