package openid

import (
	"errors"
	"strings"
	"testing"

	"github.com/foci-store/foci"
)

func TestRulesMatchClaims(t *testing.T) {
	c := decodeClaims([]byte(`{
		"sub": "system:serviceaccount:spark:driver", "groups": ["a", "b=c", ["nested"]], "level": 12345678901234567890, "staff": true,
		"kubernetes.io": {"namespace": "spark", "serviceaccount": {"name": "driver"}}, "https://example.com/roles": ["r"],
		"email": "boss@example.com", "email_verified": false, "object": {}, "nothing": null}`))
	for text, want := range map[string]bool{
		"groups=a": true, "groups=b=c": true, "groups=A": false, "groups=b": false, "groups=nested": false,
		"sub=system:serviceaccount:spark:*": true, "sub=system:serviceaccount:spark": false, "sub=system:serviceaccount:other:*": false,
		"level=12345678901234567890": true, "staff=true": true, "https://example.com/roles=r": true,
		"kubernetes.io.namespace=spark": true, "kubernetes.io.serviceaccount.name=driver": true, "kubernetes.io.name=driver": false,
		"sub=*": true, "missing=*": false, "object=*": false, "nothing=*": false, "email=boss@example.com": false,
	} {
		if m, err := ParseMatch(text); err != nil || c.meet(m) != want {
			t.Errorf("%s: want %v, got error %v", text, want, err)
		}
	}
	p := Provider{Rules: []Rule{
		{Role: "both", Claims: []Match{{"groups", "a"}, {"staff", "true"}}},
		{Role: "half", Claims: []Match{{"groups", "a"}, {"staff", "false"}}},
		{Role: "unconditional"},
	}}
	if got := p.person("s", "", c); len(got.Rules) != 1 || got.Rules[0].Role != "both" || got.Name != "s" {
		t.Errorf("got %+v, want only the role both, and not the unverified address as the name", got)
	}
	if got := p.person("s", "", claims{"email": "a\x1b[2J", "preferred_username": "ann"}); got.Name != "ann" {
		t.Errorf("the name is %q", got.Name)
	}
}

func TestGitHubRulesMustNameAnOwner(t *testing.T) {
	for text, accepted := range map[string]bool{
		"repository_id=123 ref=refs/heads/main": true, "ref=refs/heads/main repository_owner_id=7": true, "enterprise_id=2": true,
		"repository_owner=acme": true, "repository=acme/*": true, "workflow_ref=acme/app/*": true,
		"sub=repo:acme/app:*": true, "sub=repo:acme@7/app@123:environment:prod": true, "sub=repository_owner:acme:*": true,
		"sub=*": false, "sub=repo:*": false, "sub=repo:acme*": false, "sub=repository_owner:acme*": false,
		"repository=acme*": false, "repository_id=1*": false, "ref=refs/heads/main event_name=push": false,
		"job_workflow_ref=acme/shared/*": false, "actor=ann": false, // Other repositories can get tokens with these claims.
	} {
		rule := Rule{Role: "deploy"}
		for condition := range strings.FieldsSeq(text) {
			m, err := ParseMatch(condition)
			if err != nil {
				t.Fatal(err)
			}
			rule.Claims = append(rule.Claims, m)
		}
		p := Provider{Name: "github", Issuer: "https://token.actions.githubusercontent.com", Audiences: []string{"foci"}, Rules: []Rule{rule}}
		if err := p.Validate(); (err == nil) != accepted || err != nil && !strings.Contains(err.Error(), "repository_id") {
			t.Errorf("%s: got %v, want accepted = %t", text, err, accepted)
		}
		p.Rules[0].ID = "stored"
		if err := p.Validate(); err != nil {
			t.Errorf("%s: a stored rule prevents other changes: %v", text, err)
		}
		p.Rules[0].ID, p.Issuer = "", p.Issuer+"/acme"
		if err := p.Validate(); err != nil {
			t.Errorf("%s: the issuer of one enterprise: %v", text, err)
		}
	}
}

func TestMalformedProvidersAreRefused(t *testing.T) {
	for want, change := range map[string]func(*Provider){
		"provider name":         func(p *Provider) { p.Name = "a.b" },
		"does not use TLS":      func(p *Provider) { p.JWKS = "http://keys.example/jwks" },
		"is malformed":          func(p *Provider) { p.Issuer = "file:///keys" },
		"includes a user name":  func(p *Provider) { p.Issuer = "https://u:password@login.example" },
		"discovery document":    func(p *Provider) { p.Issuer += "/.well-known/openid-configuration" },
		"has a path":            func(p *Provider) { p.Hosts = []string{"https://keys.example/jwks"} },
		"no audience":           func(p *Provider) { p.Audiences = nil },
		"need a client ID":      func(p *Provider) { p.UserInfo = true },
		"PEM format":            func(p *Provider) { p.CA = "text" },
		"1 to 16 conditions":    func(p *Provider) { p.Rules = []Rule{{Role: "r"}} },
		"only at the end":       func(p *Provider) { p.Rules = []Rule{{Role: "r", Claims: []Match{{"upn", "*@example.com"}}}} },
		"want one domain":       func(p *Provider) { p.Rules = []Rule{{Role: "r", Claims: []Match{{"email", "*@*.example.com"}}}} },
		"could forge its keys":  func(p *Provider) { p.InternalURL = "http://keycloak.example" },
		"issuer's host":         func(p *Provider) { p.InternalURL = "https://login.example:443/other" },
		"address has a query":   func(p *Provider) { p.InternalURL = "https://keycloak.example?a" },
		"more than 256 rules":   func(p *Provider) { p.Rules = make([]Rule, MaxRules+1) },
		"subject \"\" is malfo": func(p *Provider) { p.Blocked = []string{""} },
	} {
		p := Provider{Name: "corp", Issuer: "https://login.example", Audiences: []string{"foci"}}
		if err := p.Validate(); err != nil {
			t.Fatal(err)
		}
		change(&p)
		if err := p.Validate(); foci.KindOf(err) != foci.Invalid || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "password") {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func FuzzParseMatch(f *testing.F) {
	f.Add("a.b=c*", `{"a":{"b":["cd"]}}`)
	f.Add("email=*@a.b", `{"email":"c@a.b","email_verified":true}`)
	f.Fuzz(func(t *testing.T, text, payload string) {
		m, err := ParseMatch(text)
		if err != nil {
			return
		}
		if m.String() != text {
			t.Errorf("%q is parsed as %q", text, m)
		}
		if c := decodeClaims([]byte(payload)); c.meet(m) && len(c) == 0 {
			t.Errorf("%q is met without claims", text)
		}
	})
}

func FuzzParseToken(f *testing.F) {
	f.Add("eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJhIiwiYXVkIjpbImIiXX0.AAAA")
	f.Fuzz(func(t *testing.T, token string) {
		if _, err := parseToken(token); err != nil && !errors.Is(err, ErrInvalid) {
			t.Error(err)
		}
	})
}

func FuzzParseKeys(f *testing.F) {
	f.Add([]byte(`{"keys":[{"kty":"oct","k":"AAAA"},{"kty":"new"},{"kty":"OKP","crv":"Ed25519","x":"G0L1wcAre0UAeEIwbsImcoy8kaMLCLl6nM3O3Db7q-k"}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, _ := parseKeys(text) // An error leaves no keys.
		for _, k := range keys {
			if !k.IsPublic() {
				t.Errorf("a key of the type %T is trusted", k.Key)
			}
		}
	})
}
