package iam

import (
	"strings"
	"testing"
)

// The policies have the statements of MinIO's built-in policies, and of AWS's examples.
func TestPoliciesFromMinIOAndAWS(t *testing.T) {
	const everything, home = `"Resource":["ARN*"]`, `"Effect":"Allow","Action":"s3:ListBucket","Resource":"ARNphotos","Condition":`
	requests := map[string]*Request{
		"buckets": request("anna", ListAllBuckets, ""), "list": listing, "get": get("anna", "home/anna/a"), "foreign": get("anna", "home/ben/a"),
		"put": request("anna", "s3:PutObject", "photos/home/anna/a"),
	}
	for name, c := range map[string]struct {
		statements []string
		allows     string
	}{
		"readonly": {[]string{
			`"Effect":"Allow","Action":["s3:GetBucketLocation","s3:GetObject"],` + everything,
			`"Effect":"Deny","Action":["admin:CreateUser"],` + everything,
		}, "get foreign"},
		"readwrite":   {[]string{`"Effect":"Allow","Action":["s3:*"],` + everything}, "buckets list get foreign put"},
		"writeonly":   {[]string{`"Sid":"","Effect":"Allow","Action":["s3:PutObject"],` + everything}, "put"},
		"diagnostics": {[]string{`"Effect":"Allow","Action":["admin:ServerTrace","admin:Profiling"],` + everything}, ""},
		"consoleAdmin": {[]string{
			`"Effect":"Allow","Action":["admin:*"]`, `"Effect":"Allow","Action":["kms:*"]`, `"Effect":"Allow","Action":["s3:*"],` + everything,
		}, "buckets list get foreign put"},
		"AmazonS3ReadOnlyAccess": {[]string{
			`"Effect":"Allow","Action":["s3:Get*","s3:List*","s3:Describe*","s3-object-lambda:Get*"],"Resource":"*"`,
		}, "buckets list get foreign"},
		"home folders": {[]string{
			`"Effect":"Allow","Action":["s3:GetAccountPublicAccessBlock","s3:GetBucketLocation","s3:ListAccessPoints","s3:ListAllMyBuckets"],"Resource":"*"`,
			home + `{"StringEquals":{"s3:prefix":["","home/"],"s3:delimiter":["/"]}}`,
			home + `{"StringLike":{"s3:prefix":["","home/","home/${aws:username}/*"]}}`,
			`"Effect":"Allow","Action":"s3:*","Resource":["ARNphotos/home/${aws:username}","ARNphotos/home/${aws:username}/*"]`,
		}, "buckets list get put"},
	} {
		t.Run(name, func(t *testing.T) {
			all := attach(t, c.statements...)
			for label, r := range requests {
				if d, _ := all.Decide(r); (d == Allowed) != strings.Contains(c.allows, label) {
					t.Errorf("the request %q gets the decision %d", label, d)
				}
			}
			if all.HasDeny() != (name == "readonly") { // A Deny suspends the admin right.
				t.Errorf("HasDeny returns %t", all.HasDeny())
			}
		})
	}
}

// RustFS prints every list of a statement, and MinIO's statements about its admin API have no Resource.
func TestPoliciesExportedByOtherStores(t *testing.T) {
	all := attach(t,
		`"Sid":"","Effect":"Allow","Action":["s3:GetObject"],"NotAction":[],"Resource":["ARNphotos/*"],"NotResource":[],"Condition":{}`,
		`"Effect":"Deny","Action":[],"NotAction":["s3:List*"],"Resource":null,"NotResource":["ARNphotos/open/*"]`,
		`"Effect":"Deny","Action":["admin:CreateUser"]`,
		`"Effect":"Deny","Action":["admin:CreateUser"],"NotAction":[],"Resource":[],"NotResource":[]`)
	for r, want := range map[*Request]Decision{get("anna", "open/a"): Allowed, get("anna", "a"): Denied, listing: NoMatch} {
		if got, _ := all.Decide(r); got != want {
			t.Errorf("%s on %s: decision %d, want %d", r.Action, r.Resource, got, want)
		}
	}
	for _, unclear := range []string{
		`"Effect":"Allow","Action":[],"NotAction":[],"Resource":"*"`,
		`"Effect":"Allow","Action":"s3:*","Resource":[],"NotResource":[]`,
		`"Effect":"Allow","Action":"s3:*","NotResource":[]`,
		`"Effect":"Deny","Action":["admin:CreateUser","s3:PutObject"]`,
		`"Effect":"Deny","NotAction":"admin:CreateUser"`,
		`"Effect":"Deny","Action":"admin:CreateServiceAccount"`,
	} {
		if _, _, err := ParseIdentityPolicy(identityText(unclear)); err == nil {
			t.Errorf("%s is accepted", unclear)
		}
	}
	text := extra(`"NotAction":[],"NotResource":[]`).apply("Allow")
	if p, err := ParsePolicy(bucket, text); err != nil || p.Decide(listing) != Allowed {
		t.Errorf("%s: %v", text, err)
	}
	if LoadPolicy(bucket, text, "").Decide(listing) != NoMatch {
		t.Error("an Allow that was stored in the basic dialect has become active")
	}
}
