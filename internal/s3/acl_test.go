package s3

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/rights"
)

func TestPrivateObjectIsRefusedWhereTheACLSharesIt(t *testing.T) {
	d := newDoor(t)
	for bucket, header := range map[string]string{"acl-public": "X-Amz-Acl: public-read", "acl-shared": "X-Amz-Grant-Read: id=ben"} {
		d.want(d.do("PUT", "/"+bucket, "", header), 200, "")
		source, key := "/"+bucket+"/source", "/"+bucket+"/k"
		d.want(d.do("PUT", source, "x"), 200, "")
		for _, name := range []string{"private", "bucket-owner-read", "bucket-owner-full-control"} {
			acl := "X-Amz-Acl: " + name
			d.expect(400, "AccessControlListNotSupported", map[string]answer{
				"put":    d.do("PUT", key, "secret", acl),
				"copy":   d.do("PUT", key, "", acl, "X-Amz-Copy-Source: "+source),
				"upload": d.do("POST", key+"?uploads", "", acl),
				"form":   d.postForm(bucket, map[string]string{"key": "k", "acl": name}),
			})
			d.want(d.do("PUT", source+"?acl", "", acl), 501, "PutObjectAcl")
		}
		d.want(d.do("GET", key, ""), 404, "NoSuchKey")
	}
	d.want(d.as("ben", rights.Data()).do("PUT", "/acl-shared/own", "x", "X-Amz-Acl: private"), 200, "")
}

func TestPrivateUploadIsNotCompletedInAPublicBucket(t *testing.T) {
	d := newDoor(t)
	d.want(d.do("PUT", "/acl-later", "", "X-Amz-Object-Ownership: ObjectWriter"), 200, "")
	id := d.begun("/acl-later/k", "X-Amz-Acl: private")
	part := d.part("/acl-later/k", id, 1, "secret")
	d.want(d.do("PUT", "/acl-later?acl", "", "X-Amz-Acl: public-read"), 200, "")
	d.want(d.do("POST", "/acl-later/k?uploadId="+id, complete(part)), 400, "AccessControlListNotSupported")
}

func TestPrivateObjectIsAcceptedWhereAPolicySharesIt(t *testing.T) {
	d := newDoor(t)
	d.bucket("acl-policy")
	d.putPolicy("acl-policy", allowPublicRead)
	d.want(d.do("PUT", "/acl-policy/k", "x", "X-Amz-Acl: private"), 200, "")
	d.want(d.unsigned("/acl-policy/k"), 200, "x")
}

func TestEnforcedOwnershipDisablesTheACL(t *testing.T) {
	d := newDoor(t)
	d.want(d.do("PUT", "/acl-enforced", "", "X-Amz-Acl: public-read"), 200, "")
	d.want(d.do("PUT", "/acl-enforced/k", "x"), 200, "")
	d.want(d.unsigned("/acl-enforced/k"), 200, "x")
	const enforced = "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>"
	d.want(d.do("PUT", "/acl-enforced?ownershipControls", enforced), 200, "")
	d.want(d.unsigned("/acl-enforced/k"), 403, "AccessDenied")
	d.want(d.do("PUT", "/acl-enforced/k", "x", "X-Amz-Acl: private"), 200, "")
}
