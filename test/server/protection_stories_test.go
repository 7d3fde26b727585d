package server

import (
	"strings"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testserver"
)

const needsPrivilege = "the admin right"

// These stories need several requests each, so they do not fit the table of TestWhoMayChangeABucket.
func TestWriteRightHasNoDetours(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testserver.Start(t, withMasterKeys)
		root := firstUser(t, c)
		rw, other := newUser(t, c, "user", "add", "writer", "--rights", "*=rw"), newUser(t, c, "user", "add", "other", "--rights", "*=rw")
		accomplice := newUser(t, c, "user", "add", "delegate", "--rights", "")
		setUp := []s3Request{createBucket, setVersioning("Enabled"), setEncryption(byDefault + blockSSEC), setBlock("BlockPublicAcls"), setPolicy(denyFrozen)}
		tearDown := []s3Request{setVersioning("Suspended"), remove("encryption"), remove("publicAccessBlock"), remove("policy"), deleteBucket}

		// A writer's policy and ACL pass on the writer's access, and no more.
		root.allowed("granting", createBucket, setVersioning("Enabled"), setDefaultRetention("GOVERNANCE", 30), enableACLs)
		run(t, c, "", "bucket", "set", "granting", "--publishers", "writers", "--yes")
		version := root.allowed("granting", putObject).header.Get("X-Amz-Version-Id")
		rw.allowed("granting", setPolicy(allowAll, strings.Replace(allowAll, `{"AWS":"delegate"}`, `"*"`, 1)), setHold("ON"),
			request("PUT", "?acl", "", "X-Amz-Grant-Full-Control: id=writer,id=delegate"))
		accomplice.allowed("granting", request("GET", "/a", ""))
		for _, u := range []s3User{rw, accomplice, anonymousUser(t, c)} {
			u.denied("granting", "", setHold("OFF"), setDefaultRetention("", 0), setRetention("GOVERNANCE", 1))
		}
		root.allowed("granting", setHold("OFF"))
		rw.denied("granting", "object lock", request("DELETE", "/a?versionId="+version, "", bypass))

		// Terraform sets up a bucket, and later undoes each setting before it removes the bucket.
		rw.allowed("managed", setUp...)
		version = rw.allowed("managed", putObject).header.Get("X-Amz-Version-Id")
		rw.denied("managed", needsPrivilege, tearDown[:4]...)
		marker := rw.allowed("managed", request("DELETE", "/a", "")).header.Get("X-Amz-Version-Id")
		rw.denied("managed", needsPrivilege, tearDown[:4]...)
		rw.allowed("managed", request("DELETE", "/a?versionId="+version, ""), request("DELETE", "/a?versionId="+marker, ""))
		other.denied("managed", needsPrivilege, tearDown...)
		rw.allowed("managed", tearDown...)
		rw.allowed("managed", setUp...)
		rw.allowed("managed", deleteBucket)
		rw.allowed("unversioned", createBucket, setBlock("BlockPublicAcls"), putObject)
		rw.denied("unversioned", needsPrivilege, remove("publicAccessBlock"))

		// An administrator takes a setting over by repeating it. The writer does not get it back by repeating or extending it.
		rw.allowed("adopted", setUp...)
		root.allowed("adopted", setUp...)
		rw.allowed("adopted", setUp...)
		rw.allowed("adopted", setDefaultRetention("GOVERNANCE", 1), setBlock("BlockPublicAcls", "IgnorePublicAcls"), setPolicy(denyFrozen, denyDeletes))
		rw.denied("adopted", needsPrivilege, tearDown[1:]...)

		// A bucket would lose its quota if it were removed and created again.
		rw.allowed("limited", createBucket)
		must(t, c.Client().SetBucket(t.Context(), "limited", client.BucketSettings{Quota: &client.Quota{Objects: 1}}))
		rw.denied("limited", "quota", deleteBucket)
		root.allowed("limited", deleteBucket)
	})
}

func TestMaximumRetention(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testserver.Start(t, testserver.Config{})
		tenant := newUser(t, c, "user", "add", "acme", "--rights", "*=rw")
		const bucket, finding = "acme-corp-data", "has no maximum retention"
		want := func(text, stdin string, args ...string) {
			t.Helper()
			if out := run(t, c, stdin, args...); !strings.Contains(out, text) {
				t.Errorf("foci %q printed %q, want %q", args, out, text)
			}
		}
		tenant.allowed(bucket, createBucket, setVersioning("Enabled"), setDefaultRetention("", 0))
		upload := tenant.allowed(bucket, withRetention(request("POST", "/a?uploads", ""), 1000)).body
		_, upload, _ = strings.Cut(upload, "<UploadId>")
		upload, _, _ = strings.Cut(upload, "<")
		etag := tenant.allowed(bucket, request("PUT", "/a?partNumber=1&uploadId="+upload, "part")).header.Get("ETag")

		want(`"max_retention_days":365`, "", "quota", "set", "acme-", "--buckets", "5", "--json")
		tenant.denied(bucket, "maximum retention of 1y", withRetention(putObject, 400),
			request("POST", "/a?uploadId="+upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>"))

		// The strictest of several prefixes counts, and a change of another limit keeps the maximum.
		want("30d", "", "quota", "set", "acme-corp-", "--max-retention", "30d", "--yes")
		want("30d", "", "quota", "set", "acme-corp-", "--objects", "100")
		tenant.allowed(bucket, withRetention(putObject, 30))
		tenant.denied(bucket, "maximum retention of 30d", withRetention(putObject, 31), setRetention("COMPLIANCE", 31), setDefaultRetention("GOVERNANCE", 31))

		// Declarations have the same default, and keep a maximum that they omit.
		run(t, c, "quotas: {acme-: {max_retention: 2y}, acme-corp-: {buckets: 3}, new-: {buckets: 1}, old-: {max_retention: 0}}", "apply", "-f", "-")
		var got []int64
		for _, q := range bucketlayout.PrefixQuotas(c.Client()) {
			got = append(got, q.MaxRetentionDays)
		}
		if len(got) != 4 || [4]int64(got) != [4]int64{730, 30, 365, 0} {
			t.Errorf("the maximum retentions are %d days", got)
		}

		// A quota of an earlier release has no maximum, like old-.
		tenant.allowed("old-data", createBucket, setVersioning("Enabled"), setDefaultRetention("GOVERNANCE", 36500))
		if out, _ := tryRun(t, c, "", "doctor"); strings.Count(out, finding) != 1 || !strings.Contains(out, "foci quota set old- --max-retention 1y") {
			t.Errorf("foci doctor printed %s", out)
		}
		// The bucket's default would outlast the new maximum.
		run(t, c, "", "quota", "set", "old-", "--max-retention", "1y")
		if out, _ := tryRun(t, c, "", "doctor"); strings.Contains(out, finding) || !strings.Contains(out, "foci bucket set old-data --default-retention") {
			t.Errorf("foci doctor printed %s", out)
		}
	})
}
