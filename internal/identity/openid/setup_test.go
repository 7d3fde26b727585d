package openid_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testprovider"
)

func TestNodesUseTheInternalAddress(t *testing.T) {
	var strays atomic.Int32
	stray := func(http.ResponseWriter, *http.Request) { strays.Add(1) }
	public, other, p := serve(t, stray), serve(t, stray), testprovider.Start(t)
	var idToken atomic.Value
	internal := serve(t, func(w http.ResponseWriter, r *http.Request) {
		var body any = testprovider.Claims{"issuer": public, "authorization_endpoint": public + "/authorize", "token_endpoint": public + "/token", "jwks_uri": p.Issuer() + "/keys"}
		if r.URL.Path == "/token" {
			body = testprovider.Claims{"access_token": "a", "token_type": "Bearer", "id_token": idToken.Load()}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(body)
	})
	r := newRig(t, p)
	r.definition.Issuer, r.definition.InternalURL, r.definition.Hosts = public, internal, []string{p.Issuer()}
	login, address, err := r.verifier.BeginLogin(t.Context(), r.definition, "http://localhost/callback", r.now)
	if err != nil || !strings.HasPrefix(address, public+"/authorize?") {
		t.Fatalf("the browser goes to %q: %v", address, err)
	}
	idToken.Store(p.Token(testprovider.Claims{"iss": public, "nonce": login.Nonce}))
	if _, err := r.verifier.FinishLogin(t.Context(), r.definition, login, url.Values{"state": {login.State}, "code": {"c"}}, r.now); err != nil {
		t.Fatal(err)
	}
	wantError(t, r.verify(p.Token(testprovider.Claims{"iss": internal})), openid.ErrInvalid, "no provider is registered")

	// The provider may name its keys at the public or at the internal address, but browsers need the public address.
	r.definition.InternalURL, r.definition.Hosts = p.Issuer(), nil
	p.Advertise("issuer", public)
	_, err = r.definition.Check(t.Context(), bubble.Net(t), nil)
	wantError(t, err, openid.ErrUnavailable, "sends browsers to the internal address")
	p.Advertise("authorization_endpoint", public+"/authorize")
	r.accepts(p.Token(testprovider.Claims{"iss": public}))
	p.Advertise("jwks_uri", public+"/keys")
	if _, err := r.definition.Check(t.Context(), bubble.Net(t), nil); err != nil {
		t.Error(err)
	}
	p.Advertise("jwks_uri", other+"/keys")
	_, err = r.definition.Check(t.Context(), bubble.Net(t), nil)
	wantError(t, err, openid.ErrUnavailable, "not registered")
	r.definition.InternalURL = serve(t, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, other, http.StatusFound) })
	_, err = r.definition.Check(t.Context(), bubble.Net(t), nil)
	wantError(t, err, openid.ErrUnavailable, "does not follow this redirect")
	if n := strays.Load(); n > 0 {
		t.Errorf("%d requests went to the public address or to another host", n)
	}
}

func TestOnlyVerifiedClaimsAreShown(t *testing.T) {
	r := newRig(t, testprovider.Start(t))
	for _, bad := range r.BadTokens(testprovider.Claims{"groups": "marker"}) {
		err := r.verify(bad.Token)
		shown, signed := openid.RefusedClaims(err), bad.Name == "expired" || bad.Name == "not yet valid"
		if signed != slices.Contains(shown, "groups=marker") || !signed && shown != nil || strings.Contains(err.Error(), "marker") {
			t.Errorf("%s: the error %q shows %q", bad.Name, err, shown)
		}
	}
}

// TestRulesOfTheSetupNotes applies the rules in docs/manual/sso.md to imitations of each provider's tokens.
func TestRulesOfTheSetupNotes(t *testing.T) {
	type claims = testprovider.Claims
	r := newRig(t, testprovider.Start(t))
	for name, test := range map[string]struct {
		rule             string
		member, stranger claims
	}{
		"Keycloak": {"groups=/analytics", claims{"groups": []string{"/analytics"}}, claims{"groups": []string{"/sales/analytics"}}},
		"Entra":    {"roles=analyst", claims{"roles": []string{"analyst"}}, testprovider.GroupOverage()},
		"Google": {
			"hd=example.com email=*@example.com",
			claims{"hd": "example.com", "email": "ann@example.com", "email_verified": true},
			claims{"email": "ann@example.com", "email_verified": true},
		},
		"GitHub Actions": {
			"repository_id=123456 ref=refs/heads/main event_name=push",
			claims{"repository_id": "123456", "ref": "refs/heads/main", "event_name": "push"},
			claims{"repository_id": "1234567", "ref": "refs/heads/main", "event_name": "push"},
		},
	} {
		rule := openid.Rule{Role: "r"}
		for text := range strings.FieldsSeq(test.rule) {
			m, err := openid.ParseMatch(text)
			if err != nil {
				t.Fatal(err)
			}
			rule.Claims = append(rule.Claims, m)
		}
		r.definition.Rules = []openid.Rule{rule}
		for want, c := range []claims{test.stranger, test.member} {
			person, err := r.verifier.Verify(t.Context(), []*openid.Provider{r.definition}, r.Token(c), r.now)
			if err != nil || len(person.Rules) != want {
				t.Errorf("%s: got %+v, %v, want %d roles", name, person, err, want)
			}
		}
	}
}
