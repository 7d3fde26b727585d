package openid

import (
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

var exampleDomain = Match{"email", "*@example.com"}

func TestEmailDomainNeedsAnExactAndVerifiedAddress(t *testing.T) {
	for address, want := range map[string]bool{
		"ann@work.example": true, "Ann@WORK.example": true, "ann@sub.work.example": false, "ann@network.example": false,
		"ann@work.example.org": false, "ann@other.example@work.example": false, "ann@work.example@other.example": false,
		"@work.example": false, "work.example": false, "ann@wor\u212a.example": false, "ann@work.example\n": false,
	} {
		if got := (claims{"email": address, "email_verified": true}).meet(Match{"email", "*@work.example"}); got != want {
			t.Errorf("%q: got %v", address, got)
		}
	}
	for _, verified := range []any{nil, false, "false", "", []any{true}, json.Number("1")} {
		if (claims{"email": "ann@example.com", "email_verified": verified}).meet(exampleDomain) {
			t.Errorf("email_verified=%#v counts as verified", verified)
		}
	}
	if !(claims{"email": "ann@example.com", "email_verified": "true"}).meet(exampleDomain) {
		t.Error("the string that Cognito sends does not count as verified")
	}
	token := claims{"email": "ann@example.com"}
	if token.with(claims{"email": "ann@other.example", "email_verified": true}).meet(exampleDomain) {
		t.Error("UserInfo has verified another address than the token's")
	}
	if !token.with(claims{"email": "ann@example.com", "email_verified": true}).meet(exampleDomain) {
		t.Error("UserInfo cannot verify the token's address")
	}
	if token.decide(exampleDomain) {
		t.Error("a token without email_verified proves the loss of a role")
	}
}

func TestGuardsOfStoredRulesAreIgnored(t *testing.T) {
	const guard = `{"claim":"iss","value":"* (this provider needs Foci 0.6.0)"}`
	const stored = `{"name":"corp","issuer":"https://login.example","client_id":"foci","rules":[
{"role":"a","claims":[{"claim":"groups","value":"a"}],"id":"1"},
{"role":"b","claims":[{"claim":"email","value":"*@example.com"},` + guard + `],"id":"2"},
{"role":"self","claims":[` + guard + `]}]}`
	var r record
	if err := json.Unmarshal([]byte(stored), &r); err != nil {
		t.Fatal(err)
	}
	want := []Rule{{Role: "a", Claims: []Match{{"groups", "a"}}, ID: "1"}, {Role: "b", Claims: []Match{exampleDomain}, ID: "2"}}
	if p, err := r.provider("corp", foci.Version{Time: 1}); err != nil || !reflect.DeepEqual(p.Rules, want) {
		t.Errorf("read %+v, %v; want the rules %v", p, err, want)
	}
}

func TestShownClaimsHaveNoCredentials(t *testing.T) {
	got := new(Provider).show(decodeClaims([]byte(`{
		"groups": ["/b", "/a"], "realm_access": {"roles": []}, "name": "a\u001b[2J", "level": 3, "nonce": "n", "at_hash": "h",
		"upstream": {"access_token": "t", "id": "eyJhbGciOiJFUzI1NiJ9.e30.AAAA"}, "_claim_sources": {"src1": {"JWT": "j"}}}`)))
	want := []string{"groups=/a", "groups=/b", "level=3", `name="a\x1b[2J"`, "realm_access.roles=", "upstream.id=REDACTED"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestShownClaimsAreBounded(t *testing.T) {
	var groups []any
	c := claims{"team": "data"}
	for i := range 300 {
		groups = append(groups, fmt.Sprint(i, strings.Repeat("<", 1000)))
		c[fmt.Sprint("filler", i)] = strings.Repeat("x", 100)
	}
	c["groups"] = groups
	p := Provider{Rules: []Rule{{Role: "r", Claims: []Match{{"groups", "a"}, {"team", "b"}}}}}
	lines := p.show(c)
	text, err := json.Marshal(lines)
	if err != nil || len(text) > maxShown+32 || !slices.Contains(lines, "team=data") || !strings.HasSuffix(string(text), ` more values)"]`) {
		t.Errorf("got %d bytes, %v: %s", len(text), err, text)
	}
}

func TestGroupOverageIsRecognized(t *testing.T) {
	for payload, want := range map[string]bool{
		`{"_claim_names": {"groups": "src1"}}`: true, `{"hasgroups": true}`: true,
		`{"_claim_names": {"address": "src1"}}`: false, `{"hasgroups": true, "groups": ["a"]}`: false, `{}`: false,
	} {
		if got := decodeClaims([]byte(payload)).hasGroupOverage(); got != want {
			t.Errorf("%s: got %v", payload, got)
		}
	}
}

func TestRoute(t *testing.T) {
	for _, test := range []struct{ internal, from, want string }{
		{"", "https://login.example/corp/keys", "https://login.example/corp/keys"},
		{"http://in:8080", "https://LOGIN.example:443/corp/keys?a=b", "http://in:8080/corp/keys?a=b"},
		{"http://in/auth/corp/", "https://login.example/corp/keys", "http://in/auth/corp/keys"},
		{"http://in/auth/corp", "https://login.example/corporate/keys", "http://in/corporate/keys"},
		{"http://in", "https://keys.example/corp/keys", "https://keys.example/corp/keys"},
	} {
		p := Provider{Issuer: "https://login.example/corp", InternalURL: test.internal}
		if u, err := url.Parse(test.from); err != nil || p.route(u).String() != test.want {
			t.Errorf("%+v: got %v, %v", test, p.route(u), err)
		}
	}
}
