package s3

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3proto/sigv4"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// onlyIf adds the members of a Condition to a statement.
func onlyIf(statement, conditions string) string {
	return strings.TrimSuffix(statement, "}") + `,"Condition":{` + conditions + `}}`
}

func TestSignatureConditions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket = "signed-how"
		d.bucket(bucket)
		d.want(d.do("PUT", "/signed-how/a", "x"), 200, "")
		session := d.addUser("signed-how", "*=rw").assume()
		wantDenied := func(responses map[string]answer, denied ...string) {
			t.Helper()
			for _, name := range denied {
				d.expect(403, "explicit deny", map[string]answer{name: responses[name]})
				delete(responses, name)
			}
			d.expect(200, "", responses)
		}
		for value, denied := range map[string][]string{"REST-HEADER": {"header", "header v2"}, "REST-QUERY-STRING": {"URL", "URL v2"}, "POST": {"form"}} {
			d.denyWhen(bucket, `"s3:*"`, "StringEquals", "s3:authType", `"`+value+`"`)
			wantDenied(session.eachSignature(bucket), denied...)
		}
		d.putPolicy(bucket, onlyIf(allowPublicRead, `"Null":{"s3:authType":true,"s3:signatureAge":true},"Bool":{"aws:ViaAWSService":false}`))
		d.want(d.unsigned("/signed-how/a"), 200, "x")

		d.denyWhen(bucket, `"s3:*"`, "NumericGreaterThan", "s3:signatureAge", "240000")
		wantDenied(session.eachSignature(bucket), "URL v2")
		const fields = `{"bucket":"signed-how"},{"key":"k"},["starts-with","$x-amz-algorithm",""],["starts-with","$x-amz-credential",""],["starts-with","$x-amz-date",""]`
		policy := base64.StdEncoding.EncodeToString(fmt.Appendf(nil, `{"expiration":"2999-01-01T00:00:00Z","conditions":[%s]}`, fields))
		postdated := sigv4.SignPolicy(policy, d.pair.AccessKey, d.pair.SecretKey, time.Now().Add(time.Hour))
		redated := sigv4.SignPolicy(policy, d.pair.AccessKey, d.pair.SecretKey, time.Now().Add(-72*time.Hour))
		redated["x-amz-date"] = time.Now().UTC().Format("20060102T150405Z")
		for _, form := range []map[string]string{postdated, redated} {
			form["key"] = "k"
			d.want(d.sendForm(bucket, form), 403, "explicit deny")
		}
		// A gateway whose clock is ahead sees old signatures.
		ahead := d.another(func(c *Config) { c.Now = func() time.Time { return time.Now().Add(5 * time.Minute) } })
		session.door = ahead.with(session.pair).door
		wantDenied(session.eachSignature(bucket), "header", "URL", "URL v2", "form")
	})
}

func TestPolicyRequiresConditionalWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket, key, absent = "write-once", "/write-once/k", "If-None-Match: *"
		d.bucket(bucket)
		d.putPolicy(bucket, statementFor("*", onlyIf(denying("s3:PutObject", "ARN/*"), `"Null":{"s3:if-none-match":true},"Bool":{"s3:ObjectCreationOperation":true}`)))
		d.want(d.do("PUT", key, "first", absent), 200, "")
		id := d.begun(key)
		parts := complete(d.part(key, id, 1, "x"))
		writes := func(headers ...string) map[string]answer {
			return map[string]answer{
				"put":      d.do("PUT", key, "x", headers...),
				"copy":     d.do("PUT", key, "", append(headers, "X-Amz-Copy-Source: "+key, "X-Amz-Metadata-Directive: REPLACE")...),
				"complete": d.do("POST", key+"?uploadId="+id, parts, headers...),
			}
		}
		d.expect(403, "explicit deny", writes())
		d.expect(412, "", writes(absent))
		d.want(d.postForm(bucket, map[string]string{"key": "k", "if-none-match": "*"}), 403, "explicit deny")
		d.want(d.do("GET", key, ""), 200, "first")
		id = d.begun(key + "2")
		d.want(d.do("POST", key+"2?uploadId="+id, complete(d.part(key+"2", id, 1, "x")), absent), 200, "ETag")

		ann := d.addUser("write-once", "*=rw")
		for operation, want := range map[string]bool{"PutObject": false, "CompleteMultipartUpload": false, "UploadPart": true} {
			q := access.Query{Operation: operation, Bucket: bucket, Key: "k"}
			e, err := access.Authorizer{Catalog: d.s.catalog, Now: time.Now}.ExplainFor(t.Context(), account.Users{Session: d.s.s}, account.Subject{User: ann.pair.AccessKey}, q)
			if err != nil || e.Allowed != want {
				t.Errorf("%s: %+v, %v", operation, e, err)
			}
		}
	})
}

func TestLocationConstraintCondition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		in := func(region string) string {
			return "<CreateBucketConfiguration><LocationConstraint>" + region + "</LocationConstraint></CreateBucketConfiguration>"
		}
		for _, user := range []holder{
			d.addPolicyUser("located-allow", "", "located", onlyIf(allowing("s3:CreateBucket", "ARN-*"), `"StringLike":{"s3:LocationConstraint":"eu-*"}`)),
			d.addPolicyUser("located-deny", "*=rw", "located", onlyIf(denying("s3:CreateBucket", "ARN-*"), `"StringNotLike":{"s3:LocationConstraint":"eu-*"}`)),
		} {
			path := "/" + user.pair.AccessKey
			d.expect(403, "AccessDenied", map[string]answer{"none": user.do("PUT", path, ""), "other": user.do("PUT", path, in("us-west-2"))})
			d.want(d.do("HEAD", path, ""), 404, "")
			d.want(user.do("PUT", path, in("eu-west-1")), 200, "")
		}
	})
}

func TestOfficePolicyAllowsSettingsFromTheOffice(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket, path, here = "office", "/office", `{"aws:SourceIp":["127.0.0.0/8","::1"]}`
		const rules = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter></Filter><Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>"
		d.bucket(bucket)
		everything, nothing := allowing("s3:*", "ARN*"), denying("*", "*")
		for i, c := range []struct {
			allowed    bool
			statements []string
		}{
			{true, []string{onlyIf(everything, `"IpAddress":`+here)}},
			{true, []string{everything, onlyIf(nothing, `"NotIpAddress":`+here)}},
			{true, []string{everything, onlyIf(nothing, `"NotIpAddress":`+here+`,"Bool":{"aws:ViaAWSService":false}`)}},
			{true, []string{everything, onlyIf(nothing, `"NumericGreaterThan":{"s3:signatureAge":600000}`), onlyIf(nothing, `"StringEquals":{"s3:authType":"POST"}`)}},
			{false, []string{everything, onlyIf(nothing, `"NotIpAddress":{"aws:SourceIp":"192.0.2.0/24"}`)}},
			{false, []string{everything, onlyIf(denying("s3:DeleteObject", "ARN/kept/*"), `"IpAddress":`+here)}},
			{false, []string{allowing("s3:*", "ARN"), onlyIf(everything, `"NotIpAddress":`+here)}},
		} {
			user := d.addPolicyUser(fmt.Sprint("office-", i), "", bucket, c.statements...)
			for name, a := range map[string]answer{
				"lifecycle": user.do("PUT", path+"?lifecycle", rules),
				"policy":    user.do("PUT", path+"?policy", policyOf(bucket, statementFor("bob", allowing("s3:GetObject", "ARN/*")))),
				"block":     user.do("DELETE", path+"?publicAccessBlock", ""),
			} {
				if c.allowed && a.status >= 300 || !c.allowed && a.status != 403 {
					t.Errorf("%s with %s: status %d, %s", name, c.statements, a.status, a.body)
				}
			}
		}
	})
}
