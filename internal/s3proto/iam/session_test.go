package iam

import (
	"errors"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// asSession turns an edited bucket policy into a session policy.
func asSession(e edit, effect string) []byte {
	return []byte(strings.Replace(string(e.apply(effect)), `"Principal":"*",`, "", 1))
}

func TestSessionPolicyElements(t *testing.T) {
	for _, c := range []struct {
		edit
		want Decision
	}{
		{edit{`{"V`, "\ufeff\r\n{" + strings.Repeat(" \r\n", MaxSessionPolicy) + `"V`}, Allowed},
		{edit{`arn:aws:s3:::photos*`, `*`}, Allowed},
		{edit{`photos*`, `ph?t*/a`}, Allowed},
		{edit{`photos*`, `music/*`}, NoMatch},
		{edit{`"Action":"s3:*"`, `"NotAction":"s3:Put*"`}, Allowed},
		{edit{`"Resource"`, `"NotResource"`}, NoMatch},
		{action(`["s3:ListAllMyBuckets","s3:GetO*"]`), Allowed},
		{edit{`"s3:*","Resource":"arn:aws:s3:::photos*"`, `"kms:*","Resource":"arn:aws:kms:*:*:key/*"`}, NoMatch},
		{edit{`"s3:*"`, `"s3:GetObject","Condition":{"StringLike":{"s3:prefix":"*"}}`}, NoMatch},
	} {
		encoded, err := AddSessionPolicy(nil, asSession(c.edit, "Allow"))
		all, again := ParseSessionPolicies(encoded)
		if err = errors.Join(err, again); err != nil || len(all) != 1 || all.Decide(get("anna", "a")) != c.want {
			t.Errorf("%s: %v, want the decision %d", encoded, err, c.want)
		}
	}
	for named, e := range map[string]edit{
		"Principal": principal(`"anna"`), "NotPrincipal": extra(`"NotPrincipal":"anna"`), "iam:PassRole": action(`"iam:PassRole"`),
		"s3:GetObjekt": action(`"s3:GetObjekt"`), "kms:Decrypt": action(`"kms:Decrypt"`), "arn:aws:sqs": {"aws:s3", "aws:sqs"},
		"aws:PrincipalTag/a": when("StringEquals", "aws:PrincipalTag/a", `"b"`), "${jwt:sub}": resource("${jwt:sub}"), "JSON": {"]}", "]"},
	} {
		if _, err := AddSessionPolicy(nil, asSession(e, "Deny")); !errors.Is(err, s3err.MalformedSessionPolicy) || !strings.Contains(err.Error(), named) {
			t.Errorf("%v, want MalformedPolicyDocument that names %s", err, named)
		}
	}
}

// An Allow of something that Foci lacks grants nothing, so it is accepted. A mistake in an exception would grant too much.
func TestSessionPolicyMayAllowUnknownActions(t *testing.T) {
	const key = `"arn:aws:kms:us-east-1:1:key/*"`
	for statement, want := range map[string]Decision{
		`"Action":["s3:GetObject","kms:Decrypt","s3:ReplicateObject","sts:Get*"],"Resource":"*"`: Allowed,
		`"Action":["s3:GetObject","kms:*"],"Resource":[` + key + `,"arn:aws:s3:::photos/*"]`:     Allowed,
		`"Action":["s3:GetObject","kms:*"],"Resource":` + key:                                    NoMatch,
		`"Action":["s3:GetObjekt","s3-object-lambda:*","s3:PutObject"],"Resource":"*"`:           NoMatch,
		`"Action":"glue:*","Resource":"*","Condition":{"StringEquals":{"glue:Name":"a"}}`:        NoMatch,
	} {
		encoded, err := AddSessionPolicy(nil, []byte(`{"Statement":{"Effect":"Allow",`+statement+`}}`))
		all, again := ParseSessionPolicies(encoded)
		if err = errors.Join(err, again); err != nil || all.Decide(get("anna", "a")) != want {
			t.Errorf("%s: %v, want the decision %d", statement, err, want)
		}
	}
	for _, statement := range []string{
		`"NotAction":"s3:DeleteObjekt","Resource":"*"`, `"Action":"s3:GetObject","NotResource":` + key,
		`"Action":"GetObject","Resource":"*"`, `"Action":["kms:*",1],"Resource":"*"`, `"Action":"s3:GetObject","Resource":"photos/*"`,
	} {
		if _, err := AddSessionPolicy(nil, []byte(`{"Statement":{"Effect":"Allow",`+statement+`}}`)); !errors.Is(err, s3err.MalformedSessionPolicy) {
			t.Errorf("%s: %v, want MalformedPolicyDocument", statement, err)
		}
	}
}

// An upgrade must neither activate an Allow nor narrow a Deny that was stored in the basic dialect.
func TestBasicDialectLacksRolesAndUserID(t *testing.T) {
	role := principal(`"arn:aws:iam::1:role/anna"`)
	for _, e := range []edit{role, resource("${aws:userid, 'a'}"), when("StringNotEquals", "aws:userid", `"ben"`)} {
		if LoadPolicy(bucket, e.apply("Allow"), Dialect).Decide(get("role/anna", "a")) != Allowed ||
			LoadPolicy(bucket, e.apply("Allow"), "").Decide(get("role/anna", "a")) == Allowed {
			t.Errorf("%s must grant access only in the present dialect", e.apply("Allow"))
		}
		for _, name := range []string{"anna", "role/anna"} {
			if LoadPolicy(bucket, e.apply("Deny"), "").Decide(get(name, "b")) != Denied {
				t.Errorf("%s does not deny %s", e.apply("Deny"), name)
			}
		}
	}
}

// FuzzSessionPolicy checks that an accepted policy can be loaded, and that adding it grants nothing.
func FuzzSessionPolicy(f *testing.F) {
	for _, c := range supported {
		f.Add(asSession(c.edit, "Allow"), "b")
	}
	first, err := AddSessionPolicy(nil, asSession(resource("a"), "Allow"))
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text []byte, key string) {
		encoded, err := AddSessionPolicy(first, text)
		if err != nil {
			return
		}
		all, err := ParseSessionPolicies(encoded)
		if err != nil || len(all) != 2 || key != "a" && all.Decide(get("anna", key)) == Allowed {
			t.Fatalf("%d policies, error %v", len(all), err)
		}
	})
}
