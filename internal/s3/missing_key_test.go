package s3

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// wantReads checks the status of each kind of read of a key. The bucket must allow the holder to write the key "copy".
func (h holder) wantReads(status int, bucket, key string) {
	h.t.Helper()
	path := "/" + bucket + "/" + key
	all := map[string]answer{
		"get " + key:        h.do("GET", path, ""),
		"range " + key:      h.do("GET", path, "", "Range: bytes=0-0"),
		"head " + key:       h.do("HEAD", path, ""),
		"attributes " + key: h.do("GET", path+"?attributes", "", "X-Amz-Object-Attributes: ETag"),
		"copy " + key:       h.do("PUT", "/"+bucket+"/copy", "", "X-Amz-Copy-Source: "+path),
	}
	h.expect(status, "", all)
	for name, a := range all {
		if a.status == 403 && a.header.Get("X-Amz-Delete-Marker")+a.header.Get("X-Amz-Version-Id") != "" {
			h.t.Errorf("%s: the denial reveals a version: %v", name, a.header)
		}
	}
}

func TestStatusOfAMissingKeyFollowsTheRightToList(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket = "missing-keys"
		d.versioned(bucket)
		for _, key := range []string{"listed/present", "listed/deleted", "read/deleted"} {
			d.putVersion("/missing-keys/" + key)
		}
		d.want(d.do("DELETE", "/missing-keys/listed/deleted", ""), 204, "")
		d.want(d.do("DELETE", "/missing-keys/read/deleted", ""), 204, "")
		statements := []string{
			`{"Effect":"Allow","Action":"s3:ListBucket","Resource":"ARN","Condition":{"StringLike":{"s3:prefix":["listed/*","both/*","denied/*"]}}}`,
			allowing("s3:Get*", "ARN/read/*"), allowing("s3:Get*", "ARN/both/*"), denying("s3:GetObject", "ARN/denied/*"), allowing("s3:PutObject", "ARN/copy"),
		}
		var forAnn []string
		for _, s := range statements {
			forAnn = append(forAnn, statementFor("missing-ann", s))
		}
		d.putPolicy(bucket, forAnn...)
		byPolicy := d.with(d.as("missing-ann", rights.Rights{}).pair)
		bySession := d.with(d.pair).assume("Policy=" + policyOf(bucket, statements...))
		for _, h := range []holder{byPolicy, bySession} {
			for key, status := range map[string]int{
				"listed/none": 404, "listed/deleted": 404, "both/none": 404,
				"listed/present": 403, "read/none": 403, "read/deleted": 403, "denied/none": 403, "other/none": 403,
			} {
				h.wantReads(status, bucket, key)
			}
			d.want(h.do("GET", "/missing-keys/read/none?prefix=listed/", ""), 403, "AccessDenied")
		}
	})
}
