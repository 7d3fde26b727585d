package iam

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// says returns a statement for identityText. Spaces separate the actions and the resources.
func says(effect, actions, resources string, more ...string) string {
	list := func(prefix, words string) string {
		return `["` + prefix + strings.Join(strings.Fields(words), `","`+prefix) + `"]`
	}
	parts := []string{`"Effect":"` + effect + `"`, `"Action":` + list("s3:", actions), `"Resource":` + list("ARN", resources)}
	return strings.Join(append(parts, more...), ",")
}

func onlyIf(conditions string) string { return `"Condition":{` + conditions + `}` }

// wantWarnings checks that there is one warning for each pattern.
func wantWarnings(t *testing.T, text []byte, got []Problem, patterns ...string) {
	t.Helper()
	ok := len(got) == len(patterns)
	for i := 0; ok && i < len(got); i++ {
		ok = regexp.MustCompile(patterns[i]).MatchString(got[i].Error())
	}
	if !ok {
		t.Errorf("%s\ngets the warnings %q, want %q", text, got, patterns)
	}
}

func wantIdentityWarnings(t *testing.T, statements []string, patterns ...string) {
	t.Helper()
	text := identityText(statements...)
	_, warnings, err := ParseIdentityPolicy(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	wantWarnings(t, text, warnings, patterns...)
}

func TestDenyThatMissesVersionsGetsAWarning(t *testing.T) {
	const missed = "add s3:DeleteObjectVersion$"
	plain, insecure := says("Deny", "DeleteObject", "data/a/*"), onlyIf(`"Bool":{"aws:SecureTransport":false}`)
	versions := func(resources string, more ...string) string {
		return says("Deny", "DeleteObjectVersion", resources, more...)
	}
	for _, c := range []struct{ statements, want []string }{
		{[]string{says("Allow", "*", "*"), plain}, []string{"^line 2, column 1: .*" + missed}},
		{[]string{says("Deny", "*Object", "*")}, []string{"add s3:GetObjectVersion, s3:DeleteObjectVersion$"}},
		{[]string{says("Deny", "PutObjectAcl", "*")}, []string{"add s3:PutObjectVersionAcl$"}},
		{[]string{`"Effect":"Deny","NotAction":"s3:DeleteObjectVersion","Resource":"*"`}, []string{missed}},
		{[]string{plain, versions("data/a/b*")}, []string{missed}},
		{[]string{plain, versions("data/a/?")}, []string{missed}},
		{[]string{plain, versions("data/*", insecure)}, []string{missed}},
		{[]string{plain, says("Allow", "DeleteObjectVersion", "*")}, []string{missed}},
		{[]string{plain, `"Effect":"Deny","Action":"s3:DeleteObjectVersion","NotResource":"ARNdata/a/*"`}, []string{missed}},
		{[]string{plain, versions("data/*")}, nil},
		{[]string{plain + "," + insecure, versions("data/a/*", insecure)}, nil},
		{[]string{says("Deny", "DeleteObject", "data data/${aws:username}/*"), versions("data/${aws:username}/*")}, nil},
		{[]string{says("Deny", "DeleteObject* GetObject GetObjectVersion PutObject", "data/*")}, nil},
		{[]string{says("Allow", "DeleteObject", "data/*")}, nil},
	} {
		wantIdentityWarnings(t, c.statements, c.want...)
	}
}

func TestStatementThatMatchesNothingGetsAWarning(t *testing.T) {
	prefix := onlyIf(`"StringLike":{"s3:prefix":"a/*"}`)
	for statement, want := range map[string][]string{
		says("Allow", "ListBucket", "data/*"):                  {`^line 1, column 66: the action "s3:ListBucket" .* applies to buckets`},
		says("Deny", "ListBucket PutObject", "data/*"):         {`"s3:ListBucket" .* applies to buckets`},
		says("Deny", "DeleteObject", "data"):                   {`"s3:DeleteObject" .* applies to objects`},
		says("Allow", "*Object", "data"):                       {"applies to objects"},
		says("Allow", "ListAllMyBuckets", "data data/*"):       {`needs the resource "\*"`},
		says("Deny", "PutObject", "data/"):                     {`"arn:aws:s3:::data/" matches no bucket and no object`},
		says("Deny", "*", "data/* My_Data/*"):                  {`My_Data/\*" matches no bucket and no object`},
		says("Deny", "PutObject", "data logs/*"):               {`"arn:aws:s3:::data" fits none of the statement's actions`},
		says("Allow", "ListBucket GetObject", "data*", prefix): {`"s3:GetObject" .* s3:prefix`},

		says("Allow", "*", "*", onlyIf(`"Bool":{"aws:ViaAWSService":true}`)):                                  {"aws:ViaAWSService"},
		says("Deny", "*", "*", onlyIf(`"StringEquals":{"s3:authType":"REST_HEADER"}`)):                        {"s3:authType"},
		says("Deny", "*", "*", onlyIf(`"Null":{"aws:Referer":true},"StringLike":{"aws:Referer":"a"}`)):        {"aws:Referer"},
		says("Deny", "*", "*", onlyIf(`"Null":{"s3:prefix":false,"s3:x-amz-acl":false}`)):                     {"can match no request"},
		`"Effect":"Allow","NotAction":"s3:*","Resource":"*"`:                                                  {"can match no request"},
		`"Effect":"Deny","Action":"s3:*","NotResource":"*"`:                                                   {"NotResource"},
		`"Effect":"Deny","Action":"s3:PutObject","NotResource":"ARN*/*"`:                                      {"NotResource"},
		`"Effect":"Deny","Action":"s3:PutObject","NotResource":["ARNdata/*","ARN*/${aws:username}","ARN*/?"]`: nil,

		says("Allow", "GetObject", "data data/*"):                                          nil,
		says("Allow", "ListBucket GetObject ListAllMyBuckets", "*"):                        nil,
		says("Allow", "ListBucket GetObject", "team-* ${aws:username} *.JPG d?ta"):         nil,
		says("Allow", "*", "data", prefix):                                                 nil,
		says("Deny", "PutObject", "data/*", onlyIf(`"StringNotLike":{"s3:prefix":"a/*"}`)): nil,
		`"Effect":"Deny","Action":"admin:CreateUser","Resource":"*"`:                       nil,
	} {
		wantIdentityWarnings(t, []string{statement}, want...)
	}
}

func TestAllowOfAllObjectsWithoutListingGetsAWarning(t *testing.T) {
	objects := says("Allow", "*", "data/*")
	wantIdentityWarnings(t, []string{objects}, `listing its bucket: add the resource "arn:aws:s3:::data"$`)
	wantIdentityWarnings(t, []string{says("Allow", "*", "logs logs/* data/*")}, `:::data"$`)
	wantIdentityWarnings(t, []string{objects, says("Allow", "ListBucket", "d*")})
	wantIdentityWarnings(t, []string{says("Allow", "*", "data/a/*")})
}

func TestBucketPolicyWarnings(t *testing.T) {
	const anna, everyone = `"Principal":"anna"`, `"Principal":"*"`
	plain, versions := says("Deny", "GetObject", "photos/*"), says("Deny", "GetObjectVersion", "photos/*")
	for text, want := range map[string][]string{
		string(identityText(plain+","+everyone, versions+","+anna)):                                               {"add s3:GetObjectVersion"},
		string(identityText(plain+","+anna, versions+","+everyone)):                                               nil,
		string(identityText(versions + `,"NotPrincipal":"*"`)):                                                    {"NotPrincipal excludes everybody"},
		string(identityText(says("Deny", "PutObject", "photos/", anna))):                                          {"matches no bucket and no object"},
		string(identityText(says("Deny", "PutObject", "other/*", anna))):                                          {"may deny more .*invalid resource"},
		string(identityText(`"Effect":"Deny","Action":"s3:*","NotResource":["ARNphotos","ARNphotos/*"],` + anna)): {"NotResource excludes"},
		strings.Replace(string(resource("${aws:username}").apply("Allow")), "2012", "2008", 1):                    {"literal text"},
	} {
		wantWarnings(t, []byte(text), BucketPolicyWarnings(bucket, []byte(text)), want...)
	}
}

// A statement that matches some request must not be reported as matching none.
func TestWarningsAgreeWithDecisions(t *testing.T) {
	pieces := rapid.SliceOfN(rapid.SampledFrom([]string{"photos", "pho", "tos", "/", "a", "A", "*", "?", "${aws:username}"}), 1, 4)
	rapid.Check(t, func(t *rapid.T) {
		pick := func(values ...string) string { return rapid.SampledFrom(values).Draw(t, "choice") }
		action := pick("s3:ListBucket", "s3:PutObject")
		statement := fmt.Sprintf(`"Effect":%q,"Action":%q,%q:"ARN%s"`, pick("Allow", "Deny"), action, pick("Resource", "NotResource"), strings.Join(pieces.Draw(t, "resource"), ""))
		condition := onlyIf(`"` + pick("StringLike", "StringNotLike", "StringLikeIfExists") + `":{"s3:prefix":"h*"}`)
		p, warnings, err := ParseIdentityPolicy(identityText(statement + pick("", ","+condition)))
		if strings.Contains(statement, "NotResource") { // An exception that matches nothing is reported too.
			warnings = slices.DeleteFunc(warnings, func(w Problem) bool { return strings.HasPrefix(w.Msg, "the resource") })
		}
		resources := []string{"photos", "pho", "anna"}
		if AppliesToObjects(action) {
			resources = []string{"photos/a", "photos/A", "pho/tos", "anna/anna", "photos/a/A"}
		}
		for _, resource := range resources {
			if err != nil || len(warnings) > 0 && p.Decide(request("anna", action, resource)) != NoMatch {
				t.Fatalf("%s matches %s, but gets %v, %v", statement, resource, warnings, err)
			}
		}
	})
}
