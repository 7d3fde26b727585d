package s3

import (
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/testing/bubble"
)

// denyWhen stores a policy that denies actions on objects under one condition.
func (d *door) denyWhen(bucket, actions, operator, key, value string) {
	d.t.Helper()
	d.putPolicy(bucket, fmt.Sprintf(`{"Effect":"Deny","Principal":"*","Action":[%s],"Resource":"ARN/*","Condition":{%q:{%q:%s}}}`, actions, operator, key, value))
}

func TestExistingTagCondition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("tag-existing")
		for key, tags := range map[string]string{"open": "Class=open", "secret": "Class=secret", "both": "Class=open&class=secret", "none": ""} {
			d.want(d.do("PUT", "/tag-existing/"+key, "x", "X-Amz-Tagging: "+tags), 200, "")
		}
		d.putPolicy("tag-existing", `{"Effect":"Allow","Principal":"*","Action":"s3:Get*","Resource":"ARN/*","Condition":{"StringEquals":{"s3:ExistingObjectTag/Class":"open"}}}`)
		d.expect(200, "", d.readsOf("", "/tag-existing/open"))
		for _, key := range []string{"secret", "both", "none", "missing"} {
			d.expect(403, "", d.readsOf("", "/tag-existing/"+key))
		}
		d.denyWhen("tag-existing", `"*"`, "StringEquals", "s3:ExistingObjectTag/Class", `"secret"`)
		d.expect(403, "explicit deny", map[string]answer{
			"get":   d.do("GET", "/tag-existing/both", ""),
			"copy":  d.do("PUT", "/tag-existing/k", "", "X-Amz-Copy-Source: /tag-existing/secret"),
			"untag": d.do("DELETE", "/tag-existing/secret?tagging", ""),
		})
		d.want(d.do("GET", "/tag-existing/missing", ""), 404, "NoSuchKey")
	})
}

func TestRequestTagConditionsOnEveryPath(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket, key, actions = "tag-request", "/tag-request/k", `"s3:PutObject","s3:PutObjectTagging"`
		d.bucket(bucket)
		d.want(d.do("PUT", "/tag-request/a", "x", "X-Amz-Tagging: a=b"), 200, "")
		d.want(d.do("PUT", "/tag-request/c", "x", "X-Amz-Tagging: c=b"), 200, "")
		writes := func(tag string) map[string]answer {
			header, document := "X-Amz-Tagging: "+tag+"=b", "<Tagging><TagSet><Tag><Key>"+tag+"</Key><Value>b</Value></Tag></TagSet></Tagging>"
			return map[string]answer{
				"put":     d.do("PUT", key, "x", header),
				"tag":     d.do("PUT", key+"?tagging", document),
				"upload":  d.do("POST", key+"?uploads", "", header),
				"form":    d.postForm(bucket, map[string]string{"key": "k", "tagging": document, "success_action_status": "200"}),
				"replace": d.do("PUT", key, "", header, "X-Amz-Copy-Source: /tag-request/a", "X-Amz-Tagging-Directive: REPLACE"),
				"copy":    d.do("PUT", key, "", "X-Amz-Tagging: a=b", "X-Amz-Copy-Source: /tag-request/"+tag), // The header has no effect.
			}
		}
		for _, c := range [][3]string{{"StringNotEquals", "s3:RequestObjectTag/a", `"b"`}, {"ForAnyValue:StringNotEquals", "s3:RequestObjectTagKeys", `["a","z"]`}} {
			d.denyWhen(bucket, actions, c[0], c[1], c[2])
			d.expect(200, "", writes("a"))
			d.expect(403, "explicit deny", writes("c"))
			id := d.begun(key, "X-Amz-Tagging: a=b")
			d.want(d.do("POST", key+"?uploadId="+id, complete(d.part(key, id, 1, "x"))), 200, "ETag")
		}
	})
}

func TestHeaderConditions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket, key, put = "header-keys", "/header-keys/k", `"s3:PutObject"`
		d.bucket(bucket)
		d.want(d.do("PUT", "/header-keys/secret", "x"), 200, "")
		id := d.begun(key)
		part := key + "?partNumber=1&uploadId=" + id

		d.denyWhen(bucket, put, "StringLike", "s3:x-amz-copy-source", `"/header-keys/secret"`)
		d.expect(403, "explicit deny", map[string]answer{
			"escaped": d.do("PUT", key, "", "X-Amz-Copy-Source: header-keys/%73ecret"),
			"version": d.do("PUT", key, "", "X-Amz-Copy-Source: /header-keys/secret?versionId=null"),
			"part":    d.do("PUT", part, "", "X-Amz-Copy-Source: /header-keys/secret"),
		})
		d.want(d.do("PUT", key, "x"), 200, "")

		const encryption = "X-Amz-Server-Side-Encryption: "
		d.denyWhen(bucket, put, "Null", "s3:x-amz-server-side-encryption", `true`)
		d.expect(403, "explicit deny", map[string]answer{
			"none": d.do("PUT", key, "x"), "false": d.do("PUT", key, "x", encryption+"false"), "part": d.do("PUT", part, "x", encryption+"AES256"),
		})
		d.want(d.do("PUT", key, "x", encryption+"AES256"), 200, "")

		d.denyWhen(bucket, put, "NumericGreaterThan", "s3:object-lock-remaining-retention-days", `10`)
		for days, status := range map[int]int{9: 400, 11: 403} {
			until := time.Now().AddDate(0, 0, days).UTC().Format(time.RFC3339)
			d.want(d.do("PUT", key, "x", "X-Amz-Object-Lock-Mode: GOVERNANCE", "X-Amz-Object-Lock-Retain-Until-Date: "+until), status, "")
		}

		d.denyWhen(bucket, put, "StringNotEquals", "s3:x-amz-storage-class", `"STANDARD"`)
		d.want(d.do("PUT", part, "x", "X-Amz-Storage-Class: STANDARD"), 403, "explicit deny")
		d.part(key, d.begun(key, "X-Amz-Storage-Class: STANDARD"), 1, "x")
	})
}

func TestStoredPolicyDoesNotWidenAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("old-negation")
		d.want(d.do("PUT", "/old-negation/a", "x"), 200, "")
		const statement = `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","NotResource":"ARN/secret/*"}`
		d.plant("policy/old-negation", policyOf("old-negation", statement))
		d.want(d.unsigned("/old-negation/a"), 403, "AccessDenied")
		d.putPolicy("old-negation", statement)
		d.want(d.unsigned("/old-negation/a"), 200, "x")
		d.want(d.unsigned("/old-negation/secret/a"), 403, "AccessDenied")
	})
}

func TestAnonymousForm(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket = "anonymous-form"
		d.want(d.do("PUT", "/"+bucket, "", "X-Amz-Object-Ownership: ObjectWriter"), 200, "")
		d.want(d.sendForm(bucket, map[string]string{"key": "in/a"}), 403, "AccessDenied")
		d.putPolicy(bucket, `{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"ARN/in/*"}`,
			`{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"ARN/site/*","Condition":{"StringEquals":{"aws:Referer":"site"}}}`)
		d.want(d.sendForm(bucket, map[string]string{"key": "in/${filename}", "content-type": "text/x"}), 204, "")
		if got := d.want(d.do("GET", "/"+bucket+"/in/empty.txt", ""), 200, "").header.Get("Content-Type"); got != "text/x" {
			t.Errorf("the content type is %q", got)
		}
		d.expect(403, "AccessDenied", map[string]answer{
			"other key": d.sendForm(bucket, map[string]string{"key": "out/a"}),
			"no key":    d.sendForm(bucket, nil),
			"referer":   d.sendForm(bucket, map[string]string{"key": "site/a", "referer": "site"}),
			"public":    d.sendForm(bucket, map[string]string{"key": "in/a", "acl": "public-read"}),
			"tags":      d.sendForm(bucket, map[string]string{"key": "in/a", "tagging": oneTag}),
		})
		d.want(d.do("PUT", "/"+bucket+"?acl", "", "X-Amz-Acl: public-read-write"), 200, "")
		d.want(d.sendForm(bucket, map[string]string{"key": "out/a"}), 204, "")
	})
}

func TestAnonymousFormNeedsAValidKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.want(d.do("PUT", "/form-keys", "", "X-Amz-Acl: public-read-write"), 200, "")
		for _, key := range []string{"", "a\x00b", "a\xffb"} {
			d.want(d.sendForm("form-keys", map[string]string{"key": key}), 400, "")
		}
	})
}
