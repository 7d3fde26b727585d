package iam

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// identityText returns a policy with the given statements, each without its braces. ARN stands for the prefix of resources.
func identityText(statements ...string) []byte {
	text := `{"Version":"2012-10-17","Statement":[{` + strings.Join(statements, "},\n{") + `}]}`
	return []byte(strings.ReplaceAll(text, "ARN", resourcePrefix))
}

func attach(t interface{ Fatal(...any) }, statements ...string) Attachments {
	p, _, err := ParseIdentityPolicy(identityText(statements...))
	if err != nil {
		t.Fatal(err)
	}
	return Attachments{{Name: "test", Policy: p}}
}

func TestIdentityPolicyErrorsHaveAPosition(t *testing.T) {
	const good = `{
 "Version": "2012-10-17",
 "Statement": [{
  "Sid": "é", "Effect": "Deny",
  "Action": ["s3:GetObjec*", "s3:PutObject"],
  "Resource": "arn:aws:s3:::abc/${jwt:name}",
  "Condition": {"Bool": {"aws:SecureTransport": false}}
 }]
}`
	for _, c := range []struct{ old, text, want string }{
		{`"Effect"`, `"Efect"`, `line 4, column 15: The policy element "Efect"`},
		{`"Deny"`, `"deny"`, "line 4, column 25: Invalid effect"},
		{`"Sid"`, `"Principal"`, `line 4, column 3: The policy element "Principal"`},
		{`"Sid"`, `"Action"`, `line 5, column 3: "Action" appears more than once`},
		{"s3:PutObject", "s3:PutObjekt", `line 5, column 30: The action "s3:PutObjekt" is not known`},
		{"s3:PutObject", "admin:*", "line 5, column 30: The action \"admin:*\" is not known, so a Deny"},
		{"arn:aws:s3:::", "", "line 6, column 15: Policy has invalid resource"},
		{"jwt:", "ldap:", "line 6, column 15: The policy variable ${ldap:name}"},
		{"2012", "2008", "line 6, column 15: The policy variable ${jwt:name} needs"},
		{"2012", "2013", "line 2, column 13: The policy must contain a valid version"},
		{"Bool", "Boolean", "line 7, column 17: Invalid Condition type"},
		{"SecureTransport", "PrincipalTag/a", "line 7, column 26: The condition key"},
		{`"Deny",`, `"Deny"`, "line 5, column 3: The policy is not valid JSON"},
		{"é", "\xe9", "line 4, column 11: The policy is not in UTF-8"},
		{`"Action": ["s3:GetObjec*", "s3:PutObject"],`, "", "line 3, column 16: Policy has invalid action"},
	} {
		bad := strings.Replace(good, c.old, c.text, 1)
		for _, text := range []string{bad, "\ufeff" + strings.ReplaceAll(bad, "\n", "\r\n")} {
			if _, _, err := ParseIdentityPolicy([]byte(text)); err == nil || !strings.HasPrefix(err.Error(), c.want) {
				t.Errorf("with %s: %v, want %s", c.text, err, c.want)
			}
		}
	}
	p, warnings, err := ParseIdentityPolicy([]byte("\ufeff" + strings.ReplaceAll(good, "\n", "\r\n")))
	if err != nil || warnings != nil || !slices.Equal(p.Claims(), []string{"name"}) {
		t.Errorf("the valid policy gives %v, %v", warnings, err)
	}
}

func TestUnsupportedActionsStayInactive(t *testing.T) {
	text := identityText(
		`"Effect":"Allow","Action":["admin:*"]`,
		`"Effect":"Allow","Action":["s3:GetObject","s3:PutReplicationConfiguration","kms:*"],"Resource":["ARN*","arn:minio:kms:::*"]`,
		`"Effect":"Allow","NotAction":["iam:*","s3:Delete*"],"Resource":"*"`,
		`"Effect":"Deny","Action":"s3:Get*","Resource":"ARNphotos/secret"`)
	_, warnings, err := ParseIdentityPolicy(text)
	if err != nil || len(warnings) != 4 || !strings.Contains(warnings[0].Error(), `line 1, column 66: the action "admin:*"`) {
		t.Fatalf("the warnings are %v: %v", warnings, err)
	}
	earlier := slices.DeleteFunc(SupportedActions(), func(a string) bool { return a == "s3:GetObject" })
	then, now := LoadIdentityPolicy(text, earlier), LoadIdentityPolicy(text, SupportedActions())
	if then.Decide(get("anna", "a")) != NoMatch || now.Decide(get("anna", "a")) != Allowed || then.Decide(get("anna", "secret")) != Denied {
		t.Error("an action that is newer than the policy must match its Deny, and neither of its Allows")
	}
}

func TestBuiltInPolicies(t *testing.T) {
	for name, want := range map[string]string{"read-only": "GetObject", "backup": "GetObject PutObject", "write-data": "GetObject PutObject DeleteObject DeleteObjectVersion"} {
		text, _ := BuiltIn(name)
		p, warnings, err := ParseIdentityPolicy([]byte(text))
		if err != nil || warnings != nil {
			t.Fatalf("%s: %v, %v", name, warnings, err)
		}
		all := strings.Fields("GetObject PutObject DeleteObject DeleteObjectVersion PutObjectAcl PutBucketPolicy PutLifecycleConfiguration PutBucketVersioning DeleteBucket")
		allowed := slices.DeleteFunc(all, func(a string) bool { return p.Decide(request("anna", "s3:"+a, "photos/a")) != Allowed })
		if got := strings.Join(allowed, " "); got != want {
			t.Errorf("%s allows %s, want %s", name, got, want)
		}
	}
}

func TestBadClaimsFailClosed(t *testing.T) {
	const own, reading = `"ARNphotos/${jwt:Name}/*"`, `"Action":"s3:GetObject",`
	elements := []string{
		`"Resource":` + own,
		`"NotResource":"ARNphotos/x${jwt:name}/*"`,
		`"Resource":"*","Condition":{"StringEquals":{"jwt:name":"a"}}`,
		`"Resource":"*","Condition":{"StringNotEquals":{"jwt:name":"x"}}`,
		`"Resource":"*","Condition":{"StringNotEquals":{"aws:username":"${jwt:name}"}}`,
		`"Resource":"*","Condition":{"StringLike":{"aws:username":"${jwt:name}*"}}`,
	}
	decide := func(effect, element string, claims map[string]string) Decision {
		r := get("anna", "a/b/c")
		r.Claims = claims
		d, _ := attach(t, `"Effect":"`+effect+`",`+reading+element).Decide(r)
		return d
	}
	for _, element := range elements {
		if decide("Allow", element, map[string]string{"name": "a"}) != Allowed {
			t.Errorf("%s does not allow a good value", element)
		}
		for _, claims := range []map[string]string{nil, {"name": ""}, {"name": "a/b"}} {
			if decide("Allow", element, claims) != NoMatch || decide("Deny", element, claims) != Denied {
				t.Errorf("%s fails open with the claims %v", element, claims)
			}
		}
	}
	for _, value := range []string{"*", "?", "${jwt:name}"} {
		if decide("Allow", elements[0], map[string]string{"name": value}) != NoMatch {
			t.Errorf("the value %s is not literal text", value)
		}
	}
	const withDefault = `"Resource":"ARNphotos/${jwt:name, 'a'}/*"`
	if decide("Allow", withDefault, nil) != Allowed || decide("Allow", withDefault, map[string]string{"name": "x/y"}) != NoMatch {
		t.Error("a default must replace a missing value, and must not replace a bad value")
	}
}

// The functions that describe all objects of a bucket must never contradict the decision for one object.
func TestTargetsAgreeWithDecisions(t *testing.T) {
	pieces := rapid.SliceOfN(rapid.SampledFrom([]string{"photos", "pho", "/", "a", "*", "?", "${aws:username}", "${jwt:none}"}), 1, 4)
	rapid.Check(t, func(t *rapid.T) {
		pick := func(values ...string) string { return rapid.SampledFrom(values).Draw(t, "choice") }
		all := attach(t, `"Effect":"`+pick("Allow", "Deny")+`","Action":"s3:Get*","`+pick("Resource", "NotResource")+
			`":"ARN`+strings.Join(pieces.Draw(t, "resource"), "")+`"`+pick("", `,"Condition":{"Null":{"aws:Referer":true}}`))
		r, target := get("anna", pick("a", "a/a", "anna/a", "b")), InBucket("s3:GetObject", bucket)
		d, _ := all.Decide(r)
		_, mayDeny := all.MayDeny(r, target)
		if d == Denied && !mayDeny || d != Denied && all.DeniesAll(r, target) ||
			d == Allowed && !all.MayAllowIn(r, bucket) || d != Allowed && all.AllowsAll(r, target) {
			t.Fatalf("the decision %d contradicts the description of the bucket", d)
		}
	})
}

// FuzzIdentityPolicy checks that an error lies within the text, and that an accepted policy loads completely.
func FuzzIdentityPolicy(f *testing.F) {
	for _, c := range supported {
		f.Add(asSession(c.edit, "Allow"))
	}
	for _, c := range refused {
		f.Add(asSession(c.edit, "Deny"))
	}
	f.Add([]byte(" "))
	f.Add(identityText(`"Effect":"Allow","Action":[ "admin:*" , "s3:*" ],"Resource":"ARN${jwt:a}/*"`))
	f.Fuzz(func(t *testing.T, text []byte) {
		p, _, err := ParseIdentityPolicy(text)
		loaded := LoadIdentityPolicy(CleanText(text), SupportedActions())
		if err != nil {
			if problem, ok := errors.AsType[Problem](err); !ok || problem.Line > strings.Count(string(text), "\n")+1 {
				t.Fatalf("the error %v has no valid position", err)
			}
			return
		}
		if r := get("anna", "a"); loaded.Degraded() || loaded.Decide(r) != p.Decide(r) {
			t.Fatal("the stored policy differs from the accepted one")
		}
	})
}
