package iam

import (
	"slices"
	"testing"
)

// putWith returns a PutObject request in which every extended key has the given values.
func putWith(values ...string) *Request {
	r := request("anna", "s3:PutObject", "photos/a")
	r.Values = func(string) ([]string, bool) { return values, false }
	return r
}

func TestExtendedDialect(t *testing.T) {
	const tagKeys, keyID = "s3:RequestObjectTagKeys", "s3:x-amz-server-side-encryption-aws-kms-key-id"
	notAction := edit{`"Action":"s3:*"`, `"NotAction":["s3:Get*","s3:DeleteBucket"]`}
	notResource := edit{`"Resource":"arn:aws:s3:::photos*"`, `"NotResource":"arn:aws:s3:::photos/${aws:username}/*"`}
	for _, c := range []struct {
		edit
		request     *Request
		allow, deny bool // whether an Allow and a Deny match
	}{
		{notAction, listing, true, true},
		{notAction, get("anna", "a"), false, false},
		{notResource, get("anna", "ben/a"), true, true},
		{notResource, get("anna", "anna/a"), false, false},
		{notResource, get("", "anna/a"), false, true},
		{when("ForAllValues:StringEquals", tagKeys, `["a","b"]`), putWith("a", "b"), true, true},
		{when("ForAllValues:StringEquals", tagKeys, `["a","b"]`), putWith("a", "c"), false, false},
		{when("ForAllValues:StringEquals", tagKeys, `"a"`), putWith(), true, true},
		{when("ForAllValues:StringNotLike", tagKeys, `"a*"`), putWith("ab", "c"), false, false},
		{when("ForAnyValue:StringEquals", tagKeys, `"a"`), putWith("a", "c"), true, true},
		{when("ForAnyValue:StringNotEquals", tagKeys, `"a"`), putWith(), false, false},
		{when("ForAnyValue:StringEqualsIfExists", tagKeys, `"a"`), putWith(), true, true},
		{when("ForAnyValue:StringLike", "aws:username", `"an*"`), listing, true, true},
		{when("Null", tagKeys, `false`), putWith("a"), true, true},
		{when("StringEquals", "s3:RequestObjectTag/a", `"x"`), putWith("x", "y"), false, true},
		{when("NumericLessThan", "s3:TlsVersion", `1.2`), putWith("1.1"), true, true},
		{when("NumericLessThan", "s3:TlsVersion", `1.2`), putWith("1.2"), false, false},
		{when("ArnLike", keyID, `"arn:aws:kms:*:1:key/*"`), putWith("arn:aws:kms:eu:1:key/a"), true, true},
		{when("ArnLike", keyID, `"arn:aws:kms:*:1:key/*"`), putWith("arn:aws:kms:eu:2:1:key/a"), false, false},
	} {
		for effect, matches := range map[string]bool{"Allow": c.allow, "Deny": c.deny} {
			p, err := ParsePolicy(bucket, c.apply(effect))
			if got := p.Decide(c.request); err != nil || (got != NoMatch) != matches {
				t.Errorf("%s: decision %d, error %v, want a match: %v", c.apply(effect), got, err, matches)
			}
		}
		allow, deny := LoadPolicy(bucket, c.apply("Allow"), ""), LoadPolicy(bucket, c.apply("Deny"), "")
		if allow.Decide(c.request) != NoMatch || deny.Decide(c.request) != Denied || !allow.Degraded() {
			t.Errorf("%s does not fail closed in the basic dialect", c.text)
		}
	}
}

func TestNotPrincipal(t *testing.T) {
	e := edit{`"Principal":"*"`, `"NotPrincipal":{"AWS":["anna","arn:aws:iam::1:user/ben"]}`}
	wantRefusal(t, e.apply("Allow"), "NotPrincipal")
	p, err := ParsePolicy(bucket, e.apply("Deny"))
	for user, want := range map[string]Decision{"anna": NoMatch, "ben": NoMatch, "carl": Denied, "": Denied} {
		if got := p.Decide(get(user, "a")); err != nil || got != want {
			t.Errorf("user %q: decision %d, error %v, want %d", user, got, err, want)
		}
	}
}

func TestPublicPolicies(t *testing.T) {
	for e, want := range map[edit]bool{
		principal(`"*"`):    true,
		principal(`"anna"`): false,
		when("IpAddress", "aws:SourceIp", `["10.0.0.0/8","fd00::/32"]`): false,
		when("IpAddress", "aws:SourceIp", `["10.0.0.0/8","0.0.0.0/1"]`): true,
		when("IpAddress", "aws:SourceIp", `"2000::/8"`):                 true,
		when("NotIpAddress", "aws:SourceIp", `"10.0.0.0/8"`):            true,
		when("StringEquals", "aws:username", `"anna"`):                  false,
		when("StringEquals", "aws:username", `"anna@example.com"`):      false,
		when("StringEqualsIfExists", "aws:username", `"anna"`):          true,
		when("ForAllValues:StringEquals", "aws:username", `"anna"`):     true,
		when("Null", "aws:username", `true`):                            true,
		when("StringLike", "aws:username", `"*"`):                       true,
		when("StringEquals", "aws:Referer", `"site"`):                   true,
	} {
		if p, err := ParsePolicy(bucket, e.apply("Allow")); err != nil || p.Public() != want {
			t.Errorf("%s: error %v, want public: %v", e.text, err, want)
		}
	}
}

func FuzzDecodeACL(f *testing.F) {
	f.Add(Private)
	f.Add(ACL{{AllUsers, Read}, {"a&b", FullControl}}.Encode())
	f.Fuzz(func(t *testing.T, text string) {
		acl := DecodeACL(text)
		if again := DecodeACL(acl.Encode()); !slices.Equal(acl, again) {
			t.Errorf("%v becomes %v when it is stored", acl, again)
		}
	})
}

func TestStoredSetOperatorWithoutKeysFailsClosed(t *testing.T) {
	text := `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::` + bucket + `/*",` +
		`"Condition":{"ForAllValues:StringEquals":{}}}}`
	if got := LoadPolicy(bucket, []byte(text), "").Decide(get("", "a")); got != NoMatch {
		t.Errorf("decision %d, want no match", got)
	}
}
