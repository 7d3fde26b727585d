package identities

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3proto/iam"
)

func documentOf(statements ...string) (d document) {
	for _, s := range statements {
		d.Statement = append(d.Statement, json.RawMessage(strings.ReplaceAll(s, "@", arnPrefix)))
	}
	return d
}

// allows evaluates a request of the form "ACTION RESOURCE" by the user ann.
func allows(t *translation, request string) bool {
	action, resource, _ := strings.Cut(request, " ")
	r := requestOf("ann")
	r.Action, r.Resource, r.Values = "s3:"+action, resource, func(string) ([]string, bool) { return nil, false }
	return t.compiled.Decide(r) == iam.Allowed
}

const allowAll = `{"Effect":"Allow","Action":["s3:*"],"Resource":["@*"]}`

func TestTranslate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		statements       []string
		allowed, refused string // Commas separate the requests.
		lostDeny         bool
		says             string
	}{
		"objects include the bucket": {
			statements: []string{`{"Effect":"Allow","Action":"s3:*","Resource":"@www/*"}`},
			allowed:    "ListBucket www,GetObject www/a", refused: "ListBucket www2,ListAllMyBuckets",
		},
		"a folder does not": {
			statements: []string{`{"Effect":"Allow","Action":"s3:*","Resource":["@www/a/*","@www/b"]}`},
			allowed:    "PutObject www/a/x,PutObject www/b/", refused: "ListBucket www,PutObjectAcl www/a/x,GetObject www/b/x",
		},
		"a bucket's wildcard matches no further object": {
			statements: []string{`{"Effect":"Allow","Action":"s3:*","Resource":["@*-dev/*","@a*z"]}`},
			allowed:    "ListBucket app-dev,GetObject abc/z", refused: "GetObject www/x-dev,ListBucket abcz,PutObjectAcl www/x-dev/y",
			says: "allows less",
		},
		"a Deny of objects includes the bucket": {
			statements: []string{allowAll, `{"Effect":"Deny","Action":"s3:List*","Resource":"@www/*"}`},
			allowed:    "ListBucket home", refused: "ListBucket www,ListBucketVersions www",
		},
		"versions follow their objects": {
			statements: []string{
				`{"Effect":"Allow","Action":["s3:GetObject","s3:DeleteObjectVersion"],"Resource":"@*"}`,
				`{"Effect":"Deny","Action":"s3:GetObject","Resource":"@www/*"}`,
			},
			allowed: "GetObjectVersion home/a", refused: "GetObjectVersion www/a,DeleteObjectVersion home/a",
		},
		"an exception for versions": {
			statements: []string{`{"Effect":"Allow","NotAction":["s3:GetObjectVersion"],"NotResource":"@www/*"}`},
			allowed:    "PutObject home/a", refused: "GetObject home/a,ListBucket www,PutBucketWebsite home",
		},
		"a prefix of uploads": {
			statements: []string{allowAll, `{"Effect":"Deny","Action":"s3:*","Resource":"@www","Condition":{"StringLike":{"s3:prefix":["x/*"]}}}`},
			allowed:    "ListBucket www", refused: "ListBucketMultipartUploads www", says: "denies more",
		},
		"names": {
			statements: []string{`{"Effect":"Allow","Action":"s3:GetObject","Resource":["@home/${ldap:username}/*","@sso/${jwt:sub}/*"]}`},
			allowed:    "GetObject home/ann/a", refused: "GetObject home/bob/a,GetObject sso/ann/a",
		},
		"an unknown condition in an Allow": {
			statements: []string{`{"Effect":"Allow","Action":"s3:*","Resource":"@*","Condition":{"Null":{"aws:Referer":[true]}}}`},
			refused:    "GetObject www/a", says: "aws:Referer",
		},
		"an unknown variable in a Deny": {
			statements: []string{allowAll, `{"Effect":"Deny","Action":"s3:PutObject","Resource":"@www/${aws:principaltype}"}`},
			allowed:    "GetObject www/a", refused: "PutObject home/a", lostDeny: true,
		},
		"an unknown element": {
			statements: []string{allowAll, `{"Effect":"Deny","Action":"s3:PutObject","Resource":"@www/*","Unless":1}`},
			refused:    "GetObject home/a", lostDeny: true,
		},
		"administration": {
			statements: []string{`{"Effect":"Allow","Action":["admin:*"]}`, `{"Effect":"Deny","Action":["admin:CreateUser"]}`},
			refused:    "GetObject www/a", says: "no admin right",
		},
		"too large": {
			statements: append([]string{`{"Effect":"Deny","Action":"s3:PutObject","Resource":"@www/*"}`, allowAll},
				slices.Repeat([]string{`{"Sid":"` + strings.Repeat("x", iam.MaxIdentityPolicy/2) + `",` + allowAll[1:]}, 2)...),
			refused: "GetObject www/a", lostDeny: true, says: "larger than",
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := translate(documentOf(c.statements...), false, nil)
			for requests, want := range map[string]bool{c.allowed: true, c.refused: false} {
				for request := range strings.FieldsFuncSeq(requests, func(r rune) bool { return r == ',' }) {
					if allows(p, request) != want {
						t.Errorf("%s: allowed is %v, want %v", request, !want, want)
					}
				}
			}
			said := c.says == "" || slices.ContainsFunc(p.differences, func(d difference) bool { return strings.Contains(d.message, c.says) })
			if p.lostDeny != c.lostDeny || !said || t.Failed() {
				t.Errorf("lostDeny is %v, the differences are %v, and the text is %s", p.lostDeny, p.differences, p.text)
			}
		})
	}
}

// MinIO lists versions if the parent and the inline policy both allow ListBucket, or both allow ListBucketVersions.
func TestInlinePolicyListsVersionsLikeItsParent(t *testing.T) {
	t.Parallel()
	policyOf := func(action string) document {
		return documentOf(`{"Effect":"Allow","Action":"` + action + `","Resource":"@www"}`)
	}
	parent := []*translation{translate(policyOf(listBucket), false, nil)}
	for action, want := range map[string]bool{listBucket: true, listVersions: false} {
		if got := allows(translate(policyOf(action), true, parent), "ListBucketVersions www"); got != want {
			t.Errorf("with %s, the listing is allowed: %v", action, got)
		}
	}
}
