package iam

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// base is a valid policy that the tables below edit. EFFECT becomes Allow or Deny.
const base = `{"Version":"2012-10-17","Statement":[{"Effect":"EFFECT","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::photos*"}]}`

// An edit replaces a part of base.
type edit struct{ old, text string }

func (e edit) apply(effect string) []byte {
	return []byte(strings.ReplaceAll(strings.Replace(base, e.old, e.text, 1), "EFFECT", effect))
}

func principal(text string) edit { return edit{`"Principal":"*"`, `"Principal":` + text} }
func action(text string) edit    { return edit{`"s3:*"`, text} }
func resource(key string) edit   { return edit{`photos*`, "photos/" + key} }
func extra(text string) edit     { return edit{`}]}`, "," + text + `}]}`} }
func when(operator, key, value string) edit {
	return extra(fmt.Sprintf(`"Condition":{%q:{%q:%s}}`, operator, key, value))
}

// request returns a request of a user, who is anonymous if the name is empty.
func request(user, action, resource string) *Request {
	values := map[string]string{
		"aws:sourceip": "fe80::1%eth0", "aws:securetransport": "true", "aws:epochtime": "1700000000", "aws:currenttime": "2023-11-14T22:13:20Z",
		"aws:useragent": "*", "s3:prefix": "home/anna/", "s3:max-keys": "10", "s3:delimiter": "YQ==",
	}
	if user != "" {
		values["aws:username"] = user
	}
	return &Request{Principal: user, Action: action, Resource: resource, Value: func(key string) (string, bool) {
		v, ok := values[key]
		return v, ok
	}, Values: func(string) ([]string, bool) { return nil, false }}
}

func get(user, key string) *Request { return request(user, "s3:GetObject", "photos/"+key) }

var listing = request("anna", "s3:ListBucket", bucket)

// supported pairs each supported feature with a request, and says whether the statement matches.
var supported = []struct {
	edit
	request *Request // nil means listing
	matches bool
}{
	{edit{`{"V`, "\ufeff\r\n {\"Id\":\"a\",\"V"}, nil, true},
	{edit{`"Statement":[{"Effect"`, `"statement":[{"sid":"a","effect"`}, nil, true},
	{extra(`"Condition":{}`), nil, true},
	{extra(`"Condition":null`), nil, true},
	{principal(`{"AWS":"*"}`), get("", "a"), true},
	{principal(`{"AWS":["ben","arn:aws:iam::111122223333:user/staff/anna"]}`), nil, true},
	{principal(`{"AWS":"arn:aws:iam::*:user/anna"}`), nil, true},
	{principal(`{"AWS":"arn:aws:iam::*:user/ben"}`), nil, false},
	{principal(`{"AWS":"arn:aws:iam::111122223333:user/anna+ci@example.com"}`), nil, false},
	{principal(`{"AWS":"arn:aws:iam::111122223333:role/anna"}`), nil, false},
	{principal(`{"AWS":"arn:aws:iam::111122223333:role/team/anna"}`), get("role/anna", "a"), true},
	{principal(`"anna"`), get("role/anna", "a"), false},
	{principal(`"Anna"`), nil, false},
	{principal(`"anna"`), get("", "a"), false},
	{action(`"*"`), nil, true},
	{action(`"S3:LISTbucket"`), nil, true},
	{action(`["s3:Get*","s3:List?ucket"]`), nil, true},
	{action(`"s3:GetObjectVersion"`), get("anna", "a"), false},
	{resource("?"), get("anna", "é"), true},
	{resource("??"), get("anna", "é"), false},
	{resource("A"), get("anna", "a"), false},
	{resource("${aws:username}/*"), get("anna", "anna/a"), true},
	{resource("${AWS:UserName}/*"), get("anna", "anna/a"), true},
	{resource("${aws:username}/*"), get("ben", "anna/a"), false},
	{resource("${aws:username}*"), get("", "a"), false},
	{resource("${aws:username, 'guest'}/*"), get("", "guest/a"), true},
	{resource("${aws:username, 'guest'}/*"), get("anna", "guest/a"), false},
	{resource("${aws:UserAgent}"), get("anna", "a"), false},
	{resource("${*}${?}${$}{a}$"), get("anna", "*?${a}$"), true},
	{resource("${*}"), get("anna", "a"), false},
	{resource("${?}"), get("anna", "a"), false},
	{when("StringLike", "s3:prefix", `["x","home/${aws:username}/*"]`), nil, true},
	{when("StringLike", "s3:prefix", `"*"`), get("anna", "a"), false},
	{when("StringEquals", "S3:PREFIX", `"home/${aws:username}/"`), nil, true},
	{when("StringEquals", "s3:prefix", `"home/*"`), nil, false},
	{when("StringEquals", "s3:prefix", `"${aws:Referer}home/anna/"`), nil, false},
	{when("StringNotEquals", "s3:prefix", `"${aws:Referer}home/anna/"`), nil, true},
	{when("StringNotEquals", "aws:username", `["ben","anna"]`), nil, false},
	{when("StringEqualsIgnoreCase", "s3:prefix", `"HOME/${aws:username}/"`), nil, true},
	{when("StringEqualsIgnoreCase", "s3:prefix", `"HOME/"`), nil, false},
	{when("StringNotEqualsIgnoreCase", "aws:username", `"ANNA"`), nil, false},
	{when("StringNotLike", "aws:Referer", `"*"`), nil, true},
	{when("StringLikeIfExists", "aws:Referer", `"x"`), nil, true},
	{when("StringLikeIfExists", "aws:username", `"x"`), nil, false},
	{when("StringEquals", "s3:max-keys", `10`), nil, true},
	{when("NumericEquals", "s3:max-keys", `"10.0"`), nil, true},
	{when("NumericNotEquals", "s3:max-keys", `[9,10]`), nil, false},
	{when("NumericLessThan", "s3:max-keys", `10.5`), nil, true},
	{when("NumericLessThanEquals", "s3:max-keys", `9`), nil, false},
	{when("NumericGreaterThan", "s3:max-keys", `10`), nil, false},
	{when("NumericGreaterThanEquals", "aws:EpochTime", `1700000000`), nil, true},
	{when("DateEquals", "aws:CurrentTime", `"2023-11-14T23:13:20.000+01:00"`), nil, true},
	{when("DateNotEquals", "aws:CurrentTime", `1700000000`), nil, false},
	{when("DateLessThan", "aws:CurrentTime", `"2023-11-14T22:14Z"`), nil, true},
	{when("DateLessThanEquals", "aws:EpochTime", `"2023-12"`), nil, true},
	{when("DateGreaterThan", "aws:CurrentTime", `"2023-11-14"`), nil, true},
	{when("DateGreaterThanEquals", "aws:CurrentTime", `"2023-11-15"`), nil, false},
	{when("Bool", "aws:SecureTransport", `"True"`), nil, true},
	{when("Bool", "aws:SecureTransport", `false`), nil, false},
	{when("BinaryEquals", "s3:delimiter", `"YQ=="`), nil, true},
	{when("IpAddress", "aws:SourceIp", `"FE80::5/10"`), nil, true},
	{when("NotIpAddress", "aws:SourceIp", `["10.0.0.1","fe80::1"]`), nil, false},
	{when("Null", "aws:Referer", `"TRUE"`), nil, true},
	{when("Null", "aws:username", `true`), nil, false},
	{when("Null", "aws:username", `false`), nil, true},
}

func TestSupportedElements(t *testing.T) {
	for _, c := range supported {
		for effect, want := range map[string]Decision{"Allow": Allowed, "Deny": Denied} {
			if !c.matches {
				want = NoMatch
			}
			p, err := ParsePolicy(bucket, c.apply(effect))
			if got := p.Decide(cmp.Or(c.request, listing)); err != nil || got != want {
				t.Errorf("%s: decision %d, error %v, want decision %d", c.apply(effect), got, err, want)
			}
		}
	}
}

func TestVariablesAreLiteralInOldVersions(t *testing.T) {
	for _, version := range []string{`"Version":"2008-10-17",`, ""} {
		text := strings.Replace(string(resource("${aws:username}").apply("Allow")), `"Version":"2012-10-17",`, version, 1)
		p, err := ParsePolicy(bucket, []byte(text))
		if err != nil || p.Decide(get("anna", "anna")) != NoMatch || p.Decide(get("anna", "${aws:username}")) != Allowed {
			t.Errorf("%s: the variable is not literal text (error %v)", text, err)
		}
	}
}

// refused pairs each unsupported or malformed element with the text that the error must contain.
var refused = []struct {
	edit
	named string
}{
	{extra(`"NotPrincipal":"anna"`), "NotPrincipal"},
	{extra(`"NotAction":"s3:GetObject"`), "NotAction"},
	{extra(`"NotResource":"arn:aws:s3:::photos/*"`), "NotResource"},
	{edit{`"Action":"s3:*"`, `"NotAction":[]`}, "invalid action"},
	{edit{`"Resource":"arn:aws:s3:::photos*"`, `"NotResource":"arn:aws:s3:::photos/${aws:PrincipalType}"`}, "aws:PrincipalType"},
	{edit{`"Effect":"EFFECT"`, `"Effect":"EFFECT","effect":"Allow"`}, "Effect"},
	{edit{`}]}`, `}],"Statement":{"Effect":"Deny","Principal":"zoe","Action":"*","Resource":"arn:aws:s3:::photos"}}`}, "Statement"},
	{edit{`}]}`, `}]} x`}, "invalid Json"},
	{extra(`"Action":"s3:PutObject"`), "Action"},
	{extra(`"Conditions":{}`), "Conditions"},
	{extra(`"Condition":[]`), "Condition"},
	{extra(`"Condition":{"Bool":true}`), "Bool"},
	{extra(`"Condition":{"Bool":{"aws:SecureTransport":false}},"Condition":{}`), "Condition"},
	{extra(`"Condition":{"Bool":{"aws:SecureTransport":false},"Bool":{}}`), "Bool"},
	{extra(`"Condition":{"StringEquals":{"aws:username":"ben","AWS:username":"anna"}}`), "aws:username"},
	{principal(`{"AWS":"111122223333"}`), "111122223333"},
	{principal(`{"AWS":"arn:aws:iam::111122223333:root"}`), ":root"},
	{principal(`{"AWS":"arn:aws:iam::111122223333:group/staff"}`), "group/staff"},
	{principal(`{"AWS":"arn:aws:iam::111122223333:user/*"}`), "user/*"},
	{principal(`{"AWS":"arn:aws:sts::111122223333:assumed-role/a/anna"}`), "assumed-role"},
	{principal(`{"AWS":"an*"}`), "an*"},
	{principal(`{"AWS":"anna~cGhvdG9zPXI"}`), "anna~"},
	{principal(`{"AWS":"${aws:username}"}`), "${aws:username}"},
	{principal(`{"AWS":"anna","aws":"ben"}`), "AWS"},
	{principal(`{"AWS":"ben","CanonicalUser":"79a5"}`), "CanonicalUser"},
	{principal(`{}`), "Invalid principal"},
	{principal(`[7]`), "7"},
	{edit{`arn:aws:s3:::photos*`, `*`}, "invalid resource"},
	{resource("${aws:PrincipalType}/*"), "${aws:PrincipalType}"},
	{resource("${aws:PrincipalTag/team, 'a'}/*"), "aws:PrincipalTag/team"},
	{resource("${aws:username/*"), "${aws:username/*"},
	{resource("${aws:username, guest}"), "guest"},
	{resource("${aws:username, '*'}"), "default"},
	{when("ForAllValues:Null", "aws:username", `true`), "ForAllValues:Null"},
	{when("StringEquals", "s3:RequestObjectTagKeys", `"a"`), "ForAnyValue:StringEquals"},
	{when("ArnLike", "s3:x-amz-server-side-encryption-aws-kms-key-id", `"key"`), "arn:PARTITION"},
	{resource("${s3:TlsVersion}"), "s3:TlsVersion"},
	{when("NullIfExists", "aws:username", `true`), "NullIfExists"},
	{when("ArnLike", "aws:username", `"*"`), "ArnLike"},
	{when("ArnNotEquals", "aws:PrincipalArn", `"a"`), "aws:PrincipalArn"},
	{when("StringEquals", "s3:ExistingObjectTag/", `"b"`), "s3:ExistingObjectTag/"},
	{when("StringEquals", "aws:Invented", `"b"`), "aws:Invented"},
	{when("StringEquals", "aws:username", `[]`), "no value"},
	{when("StringEquals", "aws:username", `null`), "null"},
	{when("StringEquals", "aws:username", `[["anna"]]`), `["anna"]`},
	{when("StringEquals", "aws:SourceIp", `"fe80::/10"`), "use IpAddress"},
	{when("StringNotLike", "s3:prefix", `"${aws:PrincipalType}"`), "${aws:PrincipalType}"},
	{when("IpAddress", "aws:Referer", `"10.0.0.1"`), "aws:Referer"},
	{when("NotIpAddress", "aws:SourceIp", `"::ffff:10.0.0.1"`), "::ffff:10.0.0.1"},
	{when("NumericNotEquals", "s3:max-keys", `"ten"`), "ten"},
	{when("NumericEquals", "s3:max-keys", `"NaN"`), "NaN"},
	{when("NumericEquals", "s3:max-keys", `"${s3:max-keys}"`), "${s3:max-keys}"},
	{when("NumericLessThan", "aws:CurrentTime", `5`), "aws:CurrentTime"},
	{when("DateGreaterThan", "aws:CurrentTime", `"14.11.2023"`), "14.11.2023"},
	{when("DateGreaterThan", "aws:CurrentTime", `"2030"`), "2030"},
	{when("Bool", "aws:SecureTransport", `"no"`), `"no"`},
	{when("Null", "aws:Referer", `1`), `"1"`},
	{when("BinaryEquals", "s3:prefix", `"home/"`), "base64"},
}

func wantRefusal(t *testing.T, text []byte, named string) {
	t.Helper()
	_, err := ParsePolicy(bucket, text)
	if !errors.Is(err, s3err.MalformedPolicy) || !strings.Contains(fmt.Sprint(err, s3err.Of(err).Details), named) {
		t.Errorf("%s: %v, want MalformedPolicy that names %s", text, err, named)
	}
}

func TestUnsupportedElementsAreRefusedAndFailClosed(t *testing.T) {
	for _, c := range refused {
		allow, deny := c.apply("Allow"), c.apply("Deny")
		wantRefusal(t, allow, c.named)
		wantRefusal(t, deny, c.named)
		r := get("anna", "anna/a")
		if p := LoadPolicy(bucket, deny, Dialect); p.Decide(r) != Denied || !p.Degraded() {
			t.Errorf("%s: the stored Deny is lost", deny)
		}
		if LoadPolicy(bucket, allow, Dialect).Decide(r) == Allowed {
			t.Errorf("%s: the stored Allow grants access", allow)
		}
	}
}

// Each of these statements is refused, but parts of it are clear and stay in force when it is stored.
func TestStoredPolicyKeepsItsValidParts(t *testing.T) {
	for _, c := range []struct {
		edit
		named, effect string
		request       *Request
		want          Decision
	}{
		{edit{`{"V`, `{"Comment":"a","V`}, "Comment", "Allow", listing, Allowed},
		{edit{`{"V`, `{"Version":"2008-10-17","V`}, "Version", "Deny", listing, Denied},
		{extra(`"Sid":1`), "Sid", "Allow", listing, Allowed},
		{principal(`["anna","111122223333"]`), "111122223333", "Allow", listing, Allowed},
		{principal(`"111122223333"`), "111122223333", "Allow", get("111122223333", "a"), Allowed},
		{principal(`{"AWS":"anna","Service":"s3.amazonaws.com"}`), "Service", "Deny", listing, Denied},
		{principal(`{"AWS":"ben","Federated":"a"}`), "Federated", "Deny", listing, NoMatch},
		{action(`["s3:ListAllMyBuckets","s3:GetObject"]`), "s3:ListAllMyBuckets", "Deny", listing, NoMatch},
		{action(`["s3:ListAllMyBuckets","s3:ListBucket"]`), "s3:ListAllMyBuckets", "Allow", listing, Allowed},
		{resource("ro/${aws:PrincipalType}"), "aws:PrincipalType", "Deny", get("anna", "rw/a"), NoMatch},
		{extra(`"Condition":{"StringEquals":{"aws:username":"ben"},"Bool":{"aws:SecureTransport":"no"}}`), "no", "Deny", listing, NoMatch},
	} {
		text := c.apply(c.effect)
		wantRefusal(t, text, c.named)
		if got := LoadPolicy(bucket, text, Dialect).Decide(c.request); got != c.want {
			t.Errorf("%s: decision %d, want %d", text, got, c.want)
		}
	}
}

func TestPatternsMatchLikeRegularExpressions(t *testing.T) {
	text := rapid.StringOfN(rapid.RuneFrom([]rune("aé$*?")), 0, 7, -1)
	rapid.Check(t, func(t *rapid.T) {
		p, s := text.Draw(t, "pattern"), text.Draw(t, "text")
		model := regexp.MustCompile("^" + strings.NewReplacer("*", ".*", "?", ".", "$", `\$`).Replace(p) + "$")
		if got := glob(p).match(s); got != model.MatchString(s) {
			t.Fatalf("match is %v", got)
		}
	})
}

// FuzzLoadPolicy checks that both parsers agree on accepted policies, and that a stored
// policy grants nothing without a statement that encoding/json reads as an Allow.
func FuzzLoadPolicy(f *testing.F) {
	for _, c := range supported {
		f.Add(c.apply("Allow"), "anna", "anna/a")
	}
	for _, c := range refused {
		f.Add(c.apply("Deny"), "", "é")
	}
	f.Fuzz(func(t *testing.T, text []byte, user, key string) {
		r, loaded := get(user, key), LoadPolicy(bucket, text, Dialect)
		parsed, err := ParsePolicy(bucket, text)
		warnings := BucketPolicyWarnings(bucket, text)
		switch {
		case err != nil && len(warnings) != 1:
			t.Fatalf("the refused policy has the warnings %v", warnings)
		case err != nil && !errors.Is(err, s3err.MalformedPolicy):
			t.Fatalf("the error is %v", err)
		case len(text) <= MaxPolicy && loaded.Degraded() != (err != nil):
			t.Fatalf("degraded is %v, and the error is %v", loaded.Degraded(), err)
		case err == nil && parsed.Decide(r) != loaded.Decide(r):
			t.Fatal("the decision changes when the policy is stored")
		case loaded.Decide(r) == Allowed && !hasAllow(text):
			t.Fatal("access is granted without an Allow")
		}
	})
}

func hasAllow(text []byte) bool {
	var policy struct{ Statement json.RawMessage }
	_ = json.Unmarshal(TrimPolicy(text), &policy) // on failure there is no statement
	for _, text := range elements(policy.Statement) {
		var s struct{ Effect string }
		if json.Unmarshal(text, &s) == nil && s.Effect == "Allow" {
			return true
		}
	}
	return false
}
