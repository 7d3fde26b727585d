package s3

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"maps"
	"mime/multipart"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// policyOf returns a policy with these statements, in which "ARN" stands for the bucket's ARN.
func policyOf(bucket string, statements ...string) string {
	all := strings.ReplaceAll(strings.Join(statements, ","), "ARN", "arn:aws:s3:::"+bucket)
	return `{"Version":"2012-10-17","Statement":[` + all + `]}`
}

const allowPublicRead = `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"ARN/*"}`

func (d *door) putPolicy(bucket string, statements ...string) {
	d.t.Helper()
	d.want(d.do("PUT", "/"+bucket+"?policy", policyOf(bucket, statements...)), 204, "")
}

// unsigned sends an anonymous GET.
func (d *door) unsigned(target string) answer { return d.send(d.request("GET", target, "")) }

// plant stores a record without the gateway's validation, as an earlier release could have.
func (d *door) plant(key, text string) {
	d.t.Helper()
	n := foci.Name{Bucket: "foci.s3", Key: key}
	if _, err := d.s.s.Put(d.t.Context(), n, strings.NewReader(text), int64(len(text)), client.PutOptions{}); err != nil {
		d.t.Fatal(err)
	}
	_, bucket, _ := strings.Cut(key, "/")
	d.s.catalog.ForgetBucket(bucket)
}

// postForm uploads a file with a signed form whose policy allows the given fields.
func (d *door) postForm(bucket string, fields map[string]string) answer {
	d.t.Helper()
	conditions := fmt.Sprintf(`{"bucket":%q},["starts-with","$x-amz-algorithm",""],["starts-with","$x-amz-credential",""],["starts-with","$x-amz-date",""]`, bucket)
	for name := range fields {
		conditions += fmt.Sprintf(`,["starts-with","$%s",""]`, name)
	}
	policy := fmt.Sprintf(`{"expiration":%q,"conditions":[%s]}`, time.Now().Add(time.Hour).UTC().Format(time.RFC3339), conditions)
	maps.Copy(fields, sigv4.SignPolicy(base64.StdEncoding.EncodeToString([]byte(policy)), d.pair.AccessKey, d.pair.SecretKey, time.Now()))
	return d.sendForm(bucket, fields)
}

// sendForm uploads a file with a form that has exactly the given fields.
func (d *door) sendForm(bucket string, fields map[string]string) answer {
	d.t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for name, value := range fields {
		_ = form.WriteField(name, value) // a bytes.Buffer does not fail
	}
	_, _ = form.CreateFormFile("file", "empty.txt")
	_ = form.Close()
	return d.send(d.request("POST", "/"+bucket, body.String(), "Content-Type: "+form.FormDataContentType()))
}

// expect reports each response that lacks the status or the text.
func (d *door) expect(status int, text string, responses map[string]answer) {
	d.t.Helper()
	for name, a := range responses {
		if a.status != status || !strings.Contains(a.body, text) {
			d.t.Errorf("%s: %d %.300q, want %d with %q", name, a.status, a.body, status, text)
		}
	}
}

func deleteBody(key, version string) string {
	if version != "" {
		version = "<VersionId>" + version + "</VersionId>"
	}
	return "<Delete><Object><Key>" + key + "</Key>" + version + "</Object></Delete>"
}

const oneTag = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"

func TestDenyAppliesOnEveryPath(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const key, other, source = "/deny-paths/ro/tester/a", "/deny-paths/free", "X-Amz-Copy-Source: "
		d.versioned("deny-paths")
		version := "?versionId=" + d.want(d.do("PUT", key, "x"), 200, "").header.Get("X-Amz-Version-Id")
		d.want(d.do("PUT", other, "x"), 200, "")
		id, otherID := d.begun(key), d.begun(other)
		part := d.part(key, id, 1, "x")
		d.putPolicy("deny-paths", `{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"ARN/ro/${aws:username}/*"}`)
		d.expect(403, "", map[string]answer{
			"get":                 d.do("GET", key, ""),
			"head":                d.do("HEAD", key, ""),
			"get a version":       d.do("GET", key+version, ""),
			"put":                 d.do("PUT", key, "x"),
			"tag":                 d.do("PUT", key+"?tagging", oneTag),
			"form":                d.postForm("deny-paths", map[string]string{"key": "ro/tester/${filename}"}),
			"copy to":             d.do("PUT", key, "", source+other),
			"copy from":           d.do("PUT", other, "", source+key),
			"copy from a version": d.do("PUT", other, "", source+key+version),
			"copy a part from":    d.do("PUT", other+"?partNumber=1&uploadId="+otherID, "", source+key),
			"create an upload":    d.do("POST", key+"?uploads", ""),
			"upload a part":       d.do("PUT", key+"?partNumber=2&uploadId="+id, "x"),
			"list parts":          d.do("GET", key+"?uploadId="+id, ""),
			"complete":            d.do("POST", key+"?uploadId="+id, complete(part)),
			"abort":               d.do("DELETE", key+"?uploadId="+id, ""),
			"delete":              d.do("DELETE", key, ""),
			"delete a version":    d.do("DELETE", key+version, ""),
		})
		d.expect(200, "AccessDenied", map[string]answer{"multi-delete": d.do("POST", "/deny-paths?delete", deleteBody("ro/tester/a", ""))})
		d.want(d.as("ben", rights.Data()).do("GET", key, ""), 200, "x")
	})
}

// The version in s3:VersionId is the one that is accessed, wherever the request names it.
func TestVersionConditionOnEveryPath(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.versioned("deny-version")
		id := d.want(d.do("PUT", "/deny-version/a", "x"), 200, "").header.Get("X-Amz-Version-Id")
		d.putPolicy("deny-version", `{"Effect":"Deny","Principal":"*","Action":["s3:GetObjectVersion","s3:DeleteObjectVersion"],"Resource":"ARN/*",
		"Condition":{"StringEquals":{"s3:VersionId":"`+id+`"}}}`)
		d.expect(403, "AccessDenied", map[string]answer{
			"get":  d.do("GET", "/deny-version/a?versionId="+id, ""),
			"copy": d.do("PUT", "/deny-version/b", "", "X-Amz-Copy-Source: /deny-version/a?versionId="+id),
		})
		d.expect(200, "AccessDenied", map[string]answer{"multi-delete": d.do("POST", "/deny-version?delete", deleteBody("a", id))})
	})
}

func TestACLConditionOnEveryPath(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("deny-acl")
		const deny, acl = `{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"ARN/*","Condition":{%q:{"s3:x-amz-acl":"private"}}}`, "X-Amz-Acl: private"
		d.putPolicy("deny-acl", fmt.Sprintf(deny, "StringEquals"))
		d.expect(403, "AccessDenied", map[string]answer{
			"put":            d.do("PUT", "/deny-acl/a", "x", acl),
			"form":           d.postForm("deny-acl", map[string]string{"key": "a", "acl": "private"}),
			"form, as x-amz": d.postForm("deny-acl", map[string]string{"key": "a", "x-amz-acl": "private"}),
		})
		// Only the first request of a multipart upload carries the ACL.
		d.putPolicy("deny-acl", fmt.Sprintf(deny, "StringNotEquals"))
		d.want(d.do("POST", "/deny-acl/a?uploads", ""), 403, "AccessDenied")
		id := d.begun("/deny-acl/a", acl)
		d.want(d.do("POST", "/deny-acl/a?uploadId="+id, complete(d.part("/deny-acl/a", id, 1, "x"))), 200, "ETag")
	})
}

// Some requests perform a second action, and a Deny of that action stops them.
func TestDenyOfImpliedActions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("deny-implied")
		d.want(d.do("PUT", "/deny-implied/tagged", "x", "X-Amz-Tagging: a=b"), 200, "")
		const deny, source = `{"Effect":"Deny","Principal":"*","Action":%q,"Resource":"ARN/*"}`, "X-Amz-Copy-Source: /deny-implied/tagged"
		d.putPolicy("deny-implied", fmt.Sprintf(deny, "s3:PutObjectTagging"))
		d.expect(403, "s3:PutObjectTagging", map[string]answer{
			"form": d.postForm("deny-implied", map[string]string{"key": "a", "tagging": oneTag}),
			"copy": d.do("PUT", "/deny-implied/a", "", source),
		})
		d.putPolicy("deny-implied", fmt.Sprintf(deny, "s3:GetObjectTagging"))
		d.expect(403, "s3:GetObjectTagging", map[string]answer{"copy": d.do("PUT", "/deny-implied/a", "", source)})
		d.want(d.do("PUT", "/deny-implied/a", "", source, "X-Amz-Tagging-Directive: REPLACE"), 200, "")
		d.putPolicy("deny-implied", fmt.Sprintf(deny, "s3:GetObject"))
		d.expect(403, "s3:GetObject", map[string]answer{"attributes": d.do("GET", "/deny-implied/tagged?attributes", "", "X-Amz-Object-Attributes: ETag")})

		// GetObjectAttributes even needs an Allow of its second action.
		for actions, status := range map[string]int{`"s3:GetObjectAttributes"`: 403, `"s3:GetObject"`: 403, `["s3:GetObjectAttributes","s3:GetObject"]`: 200} {
			d.putPolicy("deny-implied", `{"Effect":"Allow","Principal":"*","Action":`+actions+`,"Resource":"ARN/*"}`)
			d.want(d.as("stranger", rights.Rights{}).do("GET", "/deny-implied/tagged?attributes", "", "X-Amz-Object-Attributes: ETag"), status, "")
			d.want(d.unsigned("/deny-implied/tagged?attributes"), 403, "no authentication")
		}
	})
}

func TestPrefixConditionIsOnlyForListings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("prefix-only")
		d.want(d.do("PUT", "/prefix-only/secret", "x"), 200, "")
		d.putPolicy("prefix-only", `{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":["ARN","ARN/*"],"Condition":{"StringLike":{"s3:prefix":"open/*"}}}`)
		d.want(d.unsigned("/prefix-only?prefix=open/"), 200, "")
		d.want(d.unsigned("/prefix-only/secret?prefix=open/"), 403, "AccessDenied")
	})
}

func TestStoredPolicyThatIsRefusedFailsClosed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("old-policy")
		d.want(d.do("PUT", "/old-policy/a", "x"), 200, "")
		text := policyOf("old-policy",
			`{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::1:user/*"},"Action":"s3:GetObject","Resource":"ARN/*"}`,
			`{"Effect":"Deny","Principal":{"AWS":"arn:aws:iam::1:root"},"Action":"s3:*","Resource":["ARN","ARN/ro/${aws:userid}/*"]}`)
		d.expect(400, "arn:aws:iam::1:user/*", map[string]answer{"store": d.do("PUT", "/old-policy?policy", text)})
		d.plant("policy/old-policy", text)
		d.expect(403, "AccessDenied", map[string]answer{"anonymous get": d.unsigned("/old-policy/a")})
		d.expect(403, "not supported", map[string]answer{"put": d.do("PUT", "/old-policy/ro/x/y", "x")})
		d.want(d.do("GET", "/old-policy/a", ""), 200, "x")
		d.want(d.do("GET", "/old-policy?policy", ""), 200, text)
		d.putPolicy("old-policy", allowPublicRead)
		d.want(d.unsigned("/old-policy/a"), 200, "x")
		d.plant("policy/old-policy", text)
		d.want(d.do("DELETE", "/old-policy?policy", ""), 204, "")
		d.want(d.do("PUT", "/old-policy/ro/x/y", "x"), 200, "")
	})
}

func TestPolicyWithByteOrderMark(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("marked-policy")
		text := policyOf("marked-policy", allowPublicRead) + "\r\n"
		d.want(d.do("PUT", "/marked-policy?policy", "\ufeff\r\n"+text), 204, "")
		if got := d.do("GET", "/marked-policy?policy", "").body; got != text {
			t.Errorf("the stored policy is %q, want %q", got, text)
		}
	})
}
