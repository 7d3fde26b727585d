package iam

import (
	"fmt"
	"strings"
	"testing"
)

const bucket = "photos"

// judged is one statement, a request, and what it comes to.
type judged struct {
	effect, principal, action, resource, condition string

	request *Request
	want    Decision
}

func (c *judged) decide(t *testing.T) Decision {
	t.Helper()
	condition := c.condition
	if condition == "" {
		condition = "{}"
	}
	text := fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Sid":"a","Effect":%q,"Principal":%s,"Action":%q,"Resource":"arn:aws:s3:::%s","Condition":%s}}`,
		c.effect, c.principal, c.action, c.resource, condition)
	p, err := ParsePolicy(bucket, []byte(text))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return p.Decide(c.request)
}

func TestPolicies(t *testing.T) {
	values := map[string]string{
		"aws:sourceip": "10.1.2.3", "aws:securetransport": "false", "aws:epochtime": "1700000000", "aws:currenttime": "2023-11-14T22:13:20Z", "s3:prefix": "a/b", "s3:max-keys": "10",
	}
	get := &Request{Principal: "anna", Action: "s3:GetObject", Resource: "photos/a/b", Value: func(key string) (string, bool) {
		v, ok := values[key]
		return v, ok
	}}
	nobody, list := *get, *get
	nobody.Principal = ""
	list.Action, list.Resource = "s3:ListBucket", bucket
	for _, c := range []judged{
		{"Allow", `"*"`, "s3:GetObject", "photos/*", "", &nobody, Allowed},
		{"Deny", `"*"`, "s3:*", "photos*", "", get, Denied},
		{"Allow", `"anna"`, "s3:Get*", "photos/a/?", "", get, Allowed},
		{"Allow", `{"AWS":["arn:aws:iam::1:user/anna","ben"]}`, "s3:GetObject", "photos/*", "", get, Allowed},
		{"Allow", `"anna"`, "s3:GetObject", "photos/*", "", &nobody, NoMatch},
		{"Allow", `"ben"`, "s3:GetObject", "photos/*", "", get, NoMatch},
		{"Allow", `"*"`, "s3:PutObject", "photos/*", "", get, NoMatch},
		{"Allow", `"*"`, "s3:GetObject", "photos/b/*", "", get, NoMatch},
		{"Allow", `"*"`, "s3:GetObject", "photos/*", `{"IpAddress":{"aws:SourceIp":["10.0.0.0/8","fd00::/8"]}}`, get, Allowed},
		{"Allow", `"*"`, "s3:GetObject", "photos/*", `{"NotIpAddress":{"aws:SourceIp":"10.0.0.0/8"}}`, get, NoMatch},
		{"Deny", `"*"`, "s3:*", "photos/*", `{"Bool":{"aws:SecureTransport":false}}`, get, Denied},
		{"Allow", `"*"`, "s3:GetObject", "photos/*", `{"StringEquals":{"aws:Referer":"x"}}`, get, NoMatch},
		{"Allow", `"*"`, "s3:GetObject", "photos/*", `{"StringEqualsIfExists":{"aws:Referer":"x"}}`, get, Allowed},
		{"Allow", `"*"`, "s3:GetObject", "photos/*", `{"StringNotEquals":{"aws:Referer":"x"}}`, get, Allowed},
		{"Allow", `"*"`, "s3:GetObject", "photos/*", `{"Null":{"aws:Referer":true}}`, get, Allowed},
		{"Allow", `"*"`, "s3:GetObject", "photos/*", `{"DateLessThan":{"aws:CurrentTime":"2023-01-01T00:00:00Z"}}`, get, NoMatch},
		{"Allow", `"*"`, "s3:GetObject", "photos/*", `{"DateGreaterThan":{"aws:EpochTime":1600000000}}`, get, Allowed},
		{"Allow", `"*"`, "s3:ListBucket", "photos", `{"StringLike":{"s3:prefix":"a/*"},"NumericLessThanEquals":{"s3:max-keys":10}}`, &list, Allowed},
		{"Allow", `"*"`, "s3:ListBucket", "photos", `{"StringLike":{"s3:prefix":"a/*"},"NumericLessThan":{"s3:max-keys":10}}`, &list, NoMatch},
	} {
		if got := c.decide(t); got != c.want {
			t.Errorf("%s %s %s %s %s: %v, want %v", c.effect, c.principal, c.action, c.resource, c.condition, got, c.want)
		}
	}
}

// What would be understood in half is refused.
func TestRefusedPolicies(t *testing.T) {
	const good = `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/*"}]}`
	if _, err := ParsePolicy(bucket, []byte(good)); err != nil {
		t.Fatal(err)
	}
	for old, other := range map[string]string{
		`"Principal":"*"`: `"NotPrincipal":"*"`, "photos/*": "other/*", "s3:GetObject": "s3:ListBucket",
		`"Allow"`: `"allow"`, `"*"`: `["*","a"]`, `}]}`: `,"Condition":{"StringEquals":{"aws:Unknown":"a"}}}]}`, "[{": "[", "{": "x{",
	} {
		if _, err := ParsePolicy(bucket, []byte(strings.Replace(good, old, other, 1))); err == nil {
			t.Errorf("%s instead of %s is accepted", other, old)
		}
	}
}

func TestACL(t *testing.T) {
	acl, err := Canned("public-read")
	if err != nil {
		t.Fatal(err)
	}
	acl = append(acl[:1:1], Grant{"anna", Write})
	for _, c := range []struct {
		principal, action string
		want              bool
	}{
		{"", "s3:ListBucket", true},
		{"", "s3:GetObject", false},
		{"", "s3:PutObject", false},
		{"anna", "s3:PutObject", true},
		{"ben", "s3:PutObject", false},
		{"anna", "s3:PutBucketAcl", false},
	} {
		if got := acl.Allows(&Request{Principal: c.principal, Action: c.action}); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func FuzzParsePolicy(f *testing.F) {
	f.Add(`{"Statement":[{"Effect":"Deny","Principal":{"AWS":["a"]},"Action":["s3:*"],"Resource":["arn:aws:s3:::photos","arn:aws:s3:::photos/*"],"Condition":{"IpAddress":{"aws:SourceIp":["10.0.0.0/8"]}}}]}`)
	f.Add(`{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:*?*?*","Resource":"arn:aws:s3:::photos/*?*","Condition":{"Null":{"s3:VersionId":true}}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		p, err := ParsePolicy(bucket, []byte(text))
		if err != nil {
			return
		}
		r := &Request{Principal: "a", Action: "s3:GetObject", Resource: "photos/a", Value: func(key string) (string, bool) { return key, true }}
		r.Values = func(key string) ([]string, bool) { return []string{key, ""}, false }
		if d := p.Decide(r); d > Denied {
			t.Errorf("decision %d", d)
		}
		_ = p.Public()
	})
}
