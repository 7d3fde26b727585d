package s3

import (
	"context"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func publicAccessBody(settings string) string {
	return "<PublicAccessBlockConfiguration>" + settings + "</PublicAccessBlockConfiguration>"
}

// blockPublic turns one setting of the public access block on, and the others off.
func (d *door) blockPublic(bucket, setting string) {
	d.t.Helper()
	d.want(d.do("PUT", "/"+bucket+"?publicAccessBlock", publicAccessBody("<"+setting+">true</"+setting+">")), 200, "")
}

func TestPublicAccessBlockOfACLs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket, public, block = "/block-acls", "X-Amz-Acl: public-read", "/block-acls?publicAccessBlock"
		d.want(d.do("PUT", bucket, "", public), 200, "")
		d.plantOldACL("block-acls")
		d.want(d.do("GET", block, ""), 404, "NoSuchPublicAccessBlockConfiguration")
		d.want(d.do("PUT", bucket+"/own", "x", public), 200, "")
		d.want(d.do("PUT", bucket+"/inherits", "x"), 200, "")
		id := d.begun(bucket+"/k", public)
		part := d.part(bucket+"/k", id, 1, "x")
		reads := func() map[string]answer {
			return map[string]answer{"own": d.unsigned(bucket + "/own"), "inherited": d.unsigned(bucket + "/inherits"), "list": d.unsigned(bucket)}
		}

		d.blockPublic("block-acls", "BlockPublicAcls")
		d.want(d.do("GET", block, ""), 200, "<BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>false</IgnorePublicAcls>")
		d.expect(403, "BlockPublicAcls", map[string]answer{
			"bucket":   d.do("PUT", bucket+"?acl", "", public+"-write"),
			"object":   d.do("PUT", bucket+"/inherits?acl", "", public),
			"put":      d.do("PUT", bucket+"/k", "x", public),
			"grant":    d.do("PUT", bucket+"/k", "x", `X-Amz-Grant-Read: uri="http://acs.amazonaws.com/groups/global/AllUsers"`),
			"copy":     d.do("PUT", bucket+"/k", "", public, "X-Amz-Copy-Source: "+bucket+"/own"),
			"upload":   d.do("POST", bucket+"/k?uploads", "", public),
			"complete": d.do("POST", bucket+"/k?uploadId="+id, complete(part)),
			"form":     d.postForm("block-acls", map[string]string{"key": "k", "acl": "public-read"}),
		})
		d.expect(200, "", reads())

		d.blockPublic("block-acls", "IgnorePublicAcls")
		d.expect(403, "AccessDenied", reads())
		d.want(d.do("PUT", bucket+"/named", "x", "X-Amz-Grant-Read: id=ben"), 200, "")
		d.want(d.as("ben", rights.Rights{}).do("GET", bucket+"/named", ""), 200, "x")
		d.expect(400, "MalformedXML", map[string]answer{
			"misspelled": d.do("PUT", block, publicAccessBody("<IgnorePublicACLs>true</IgnorePublicACLs>")),
			"value":      d.do("PUT", block, publicAccessBody("<IgnorePublicAcls>yes</IgnorePublicAcls>")),
			"empty":      d.do("PUT", block, ""),
		})
		d.want(d.do("DELETE", block, ""), 204, "")
		d.expect(200, "", reads())
	})
}

func TestPublicAccessBlockOfPolicies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("block-policy")
		d.want(d.do("PUT", "/block-policy/k", "x"), 200, "")
		const allowBen = `{"Effect":"Allow","Principal":"ben","Action":"s3:GetObject","Resource":"ARN/*"}`
		d.putPolicy("block-policy", allowPublicRead, allowBen)
		d.blockPublic("block-policy", "RestrictPublicBuckets")
		d.want(d.unsigned("/block-policy/k"), 403, "AccessDenied")
		d.want(d.as("carl", rights.Rights{}).do("GET", "/block-policy/k", ""), 403, "AccessDenied")
		d.want(d.as("ben", rights.Rights{}).do("GET", "/block-policy/k", ""), 200, "x")
		d.blockPublic("block-policy", "BlockPublicPolicy")
		d.want(d.unsigned("/block-policy/k"), 200, "x")
		d.want(d.do("PUT", "/block-policy?policy", policyOf("block-policy", strings.Replace(allowPublicRead, "GetObject", "*", 1))), 403, "BlockPublicPolicy")
		d.putPolicy("block-policy", allowBen, `{"Effect":"Deny","Principal":"*","Action":"s3:PutBucketPublicAccessBlock","Resource":"ARN"}`)
		d.want(d.do("DELETE", "/block-policy?publicAccessBlock", ""), 403, "explicit deny")
	})
}

func TestPublicAccessCanShrinkDespiteTheBlock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t).as("admin", rights.Full())
		const bucket, everybody = "shrinking", `uri="http://acs.amazonaws.com/groups/global/AllUsers"`
		folder := func(name string) string { return strings.Replace(allowPublicRead, "ARN/", "ARN/"+name, 1) }
		d.want(d.do("PUT", "/"+bucket, "", "X-Amz-Acl: public-read-write"), 200, "")
		d.want(d.do("PUT", "/"+bucket+"/k", "x", "X-Amz-Grant-Full-Control: "+everybody), 200, "")
		d.putPolicy(bucket, folder("a/"), folder("b/"))

		d.blockPublic(bucket, "BlockPublicPolicy")
		deny := strings.Replace(folder("a/x/secret/"), "Allow", "Deny", 1)
		d.putPolicy(bucket, folder("a/"))
		d.putPolicy(bucket, folder("a/x/"), deny)
		for _, wider := range [][]string{{folder("a/"), deny}, {folder("a/x/")}, {folder("a/x/"), folder("b/"), deny}} {
			d.want(d.do("PUT", "/"+bucket+"?policy", policyOf(bucket, wider...)), 403, "BlockPublicPolicy")
		}

		d.blockPublic(bucket, "BlockPublicAcls")
		for _, target := range []string{"/" + bucket + "?acl", "/" + bucket + "/k?acl"} {
			d.want(d.do("PUT", target, "", "X-Amz-Acl: public-read"), 200, "")
			d.want(d.do("PUT", target, "", "X-Amz-Acl: public-read-write"), 403, "BlockPublicAcls")
		}
	})
}

func TestFolderOfARefusedPolicyCanBeUnpublished(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const bucket = "degraded"
		d.bucket(bucket)
		d.store("/"+bucket+"/k", "x")
		// The stored dialect lacks NotAction, so this statement must stay without effect.
		d.plant("policy/"+bucket, policyOf(bucket, allowPublicRead, strings.Replace(allowPublicRead, `"Action":"s3:Get`, `"NotAction":"s3:Put`, 1)))
		d.want(d.unsigned("/"+bucket+"/k"), 200, "x")
		p := bucketadmin.NewPermissions(d.s.catalog, bucket, catalog.Administrator{}, func(context.Context, string) error { return nil })
		folders, err := p.PublicFolders(t.Context())
		d.check(err)
		d.check(folders.Remove(t.Context(), ""))
		d.want(d.unsigned("/"+bucket+"/k"), 403, "AccessDenied")
		d.want(d.do("GET", "/"+bucket+"?policy", ""), 200, "NotAction")
	})
}
