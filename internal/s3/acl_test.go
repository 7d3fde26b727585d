package s3

import (
	"errors"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// writeEachWay creates the objects put, copy, upload and form with a canned ACL.
func (d *door) writeEachWay(bucket, acl string) []string {
	d.t.Helper()
	target, header := "/"+bucket, "X-Amz-Acl: "+acl
	d.want(d.do("PUT", target+"/source", "x"), 200, "")
	d.want(d.do("PUT", target+"/put", "x", header), 200, "")
	d.want(d.do("PUT", target+"/copy", "", header, "X-Amz-Copy-Source: "+target+"/source"), 200, "")
	id := d.begun(target+"/upload", header)
	d.want(d.do("POST", target+"/upload?uploadId="+id, complete(d.part(target+"/upload", id, 1, "x"))), 200, "ETag")
	d.want(d.postForm(bucket, map[string]string{"key": "form", "acl": acl}), 204, "")
	return []string{target + "/put", target + "/copy", target + "/upload", target + "/form"}
}

// readsOf reads an object in every way. The client is anonymous if its name is empty.
func (d *door) readsOf(user, key string) map[string]answer {
	send := func(method, target string, headers ...string) answer {
		if user == "" {
			return d.send(d.request(method, target, "", headers...))
		}
		return d.as(user, rights.Rights{}).do(method, target, "", headers...)
	}
	all := map[string]answer{
		"get " + key:     send("GET", key),
		"head " + key:    send("HEAD", key),
		"version " + key: send("GET", key+"?versionId=null"),
	}
	if user != "" { // GetObjectAttributes needs a signature.
		all["attributes "+key] = send("GET", key+"?attributes", "X-Amz-Object-Attributes: ETag")
	}
	return all
}

func TestPrivateObjectStaysPrivateInASharedBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		for bucket, c := range map[string]struct{ header, reader string }{"acl-public": {"X-Amz-Acl: public-read", ""}, "acl-shared": {"X-Amz-Grant-Read: id=ben", "ben"}} {
			d.want(d.do("PUT", "/"+bucket, "", c.header), 200, "")
			d.plantOldACL(bucket)
			for _, name := range []string{"private", "bucket-owner-read", "bucket-owner-full-control"} {
				for _, key := range d.writeEachWay(bucket, name) {
					d.expect(403, "", d.readsOf(c.reader, key))
					d.want(d.do("GET", key, ""), 200, "")
				}
			}
			d.expect(200, "", d.readsOf(c.reader, "/"+bucket+"/source"))
		}
		d.want(d.send(d.request("GET", "/acl-public/put", "", "Range: bytes=0-0", "If-None-Match: *")), 403, "AccessDenied")
		d.bucket("acl-thief")
		thief := d.as("ben", rights.Rights{})
		d.putPolicy("acl-thief", `{"Effect":"Allow","Principal":"ben","Action":"s3:PutObject","Resource":"ARN/*"}`)
		d.want(thief.do("PUT", "/acl-thief/a", "", "X-Amz-Copy-Source: /acl-shared/source"), 200, "")
		d.want(thief.do("PUT", "/acl-thief/a", "", "X-Amz-Copy-Source: /acl-shared/put"), 403, "AccessDenied")
	})
}

func TestPublicObjectInAPrivateBucket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.want(d.do("PUT", "/acl-object", "", "X-Amz-Object-Ownership: ObjectWriter"), 200, "")
		for _, key := range d.writeEachWay("acl-object", "public-read") {
			d.expect(200, "", d.readsOf("", key))
			d.want(d.do("GET", key+"?acl", ""), 200, "AllUsers")
			d.expect(403, "AccessDenied", map[string]answer{"acl": d.unsigned(key + "?acl"), "tags": d.unsigned(key + "?tagging"), "put": d.send(d.request("PUT", key, "y"))})
		}
		d.expect(403, "AccessDenied", map[string]answer{"list": d.unsigned("/acl-object"), "other": d.unsigned("/acl-object/source"), "missing": d.unsigned("/acl-object/none")})
		d.want(d.do("PUT", "/acl-object/put?tagging", oneTag), 200, "")
		d.want(d.unsigned("/acl-object/put"), 200, "x")
		d.want(d.do("PUT", "/acl-object/copy", "", "X-Amz-Copy-Source: /acl-object/put"), 200, "")
		d.want(d.unsigned("/acl-object/copy"), 403, "AccessDenied")

		// A user who may only write cannot publish.
		d.putPolicy("acl-object", `{"Effect":"Allow","Principal":"ben","Action":"s3:PutObject","Resource":"ARN/*"}`)
		ben := d.as("ben", rights.Rights{})
		d.want(d.do("PUT", "/acl-object/granted", "x", "X-Amz-Grant-Full-Control: id=ben"), 200, "")
		d.want(ben.do("PUT", "/acl-object/granted", "y", "X-Amz-Acl: public-read"), 403, "AccessDenied")
		d.want(ben.do("PUT", "/acl-object/granted?acl", "", "X-Amz-Acl: public-read"), 200, "")
		d.want(ben.do("PUT", "/acl-object/granted?acl", "", "X-Amz-Acl: private"), 403, "AccessDenied")
		d.want(d.do("PUT", "/acl-object/bad", "x", "X-Amz-Acl: open"), 400, "InvalidArgument")
		d.want(d.do("PUT", "/acl-object/bad", "x", "X-Amz-Grant-All: id=ben"), 400, "InvalidArgument")

		d.want(d.do("PUT", "/acl-object?ownershipControls", enforcedOwnership), 200, "")
		d.want(d.unsigned("/acl-object/put"), 403, "AccessDenied")
		d.want(d.do("PUT", "/acl-object/put?acl", "", "X-Amz-Acl: public-read"), 400, "AccessControlListNotSupported")
	})
}

func TestEachVersionHasItsOwnACL(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.versioned("acl-versions")
		d.want(d.do("DELETE", "/acl-versions?ownershipControls", ""), 204, "")
		const key = "/acl-versions/k"
		old := "versionId=" + d.want(d.do("PUT", key, "old"), 200, "").header.Get("X-Amz-Version-Id")
		d.want(d.do("PUT", key, "new", "X-Amz-Acl: public-read"), 200, "")
		d.want(d.unsigned(key+"?"+old), 403, "AccessDenied")
		public := d.want(d.do("GET", key+"?acl", ""), 200, "AllUsers").body
		d.want(d.do("PUT", key+"?acl&"+old, public), 200, "")
		d.want(d.do("PUT", key+"?acl", "", "X-Amz-Acl: private"), 200, "")
		d.want(d.unsigned(key+"?"+old), 200, "old")
		d.want(d.unsigned(key), 403, "AccessDenied")
	})
}

func TestObjectACLAndNativeWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.want(d.do("PUT", "/acl-native", "", "X-Amz-Acl: public-read"), 200, "")
		d.plantOldACL("acl-native")
		ctx, n := t.Context(), foci.Name{Bucket: "acl-native", Key: "k"}
		d.putNative(n.Bucket, n.Key)
		d.want(d.do("GET", "/acl-native/k?acl", ""), 200, "AllUsers")
		d.want(d.do("PUT", "/acl-native/k?acl", "", "X-Amz-Acl: private"), 200, "")
		info, err := d.s.s.Stat(ctx, n)
		d.check(err)
		_, err = d.s.s.AppendIf(ctx, n, strings.NewReader("y"), 1, client.Condition{IfVersion: info.Version})
		d.check(err)
		_, err = d.s.s.Append(ctx, n, strings.NewReader("z"), 1)
		d.check(err)
		_, err = d.s.s.Copy(ctx, foci.Name{Bucket: n.Bucket, Key: "native"}, n, client.CopyOptions{})
		d.check(err)
		d.want(d.do("PUT", "/acl-native/s3", "", "X-Amz-Copy-Source: /acl-native/k", "X-Amz-Metadata-Directive: REPLACE"), 200, "")
		for _, key := range []string{"k", "native", "s3"} {
			d.want(d.do("GET", "/acl-native/"+key, ""), 200, "xyz")
			d.expect(403, "", d.readsOf("", "/acl-native/"+key))
		}
		d.putNative(n.Bucket, n.Key)
		d.want(d.unsigned("/acl-native/k"), 200, "x")
	})
}

// The object is replaced between the decision and the read.
func TestAccessIsDecidedOnTheVersionThatIsRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.want(d.do("PUT", "/acl-race", "", "X-Amz-Object-Ownership: ObjectWriter"), 200, "")
		d.want(d.do("PUT", "/acl-race/k", "x", "X-Amz-Acl: public-read"), 200, "")
		r := d.request("GET", "/acl-race/k", "")
		c := d.s.newCall(request.Request{HTTP: r, Sent: r, Bucket: "acl-race", Key: "k", Op: &s3op.Operation{Name: "GetObject"}, Client: new(account.Client)})
		d.check(c.access.Authorize(rights.Read))
		d.want(d.do("PUT", "/acl-race/k", "secret"), 200, "")
		if _, _, err := c.finder.Open(c.req.Name(), ""); !errors.Is(err, s3err.AccessDenied) {
			t.Errorf("open returns %v, want AccessDenied", err)
		}
	})
}

func TestPrivateUploadStaysPrivateInABucketThatBecamePublic(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("acl-later")
		id := d.begun("/acl-later/k", "X-Amz-Acl: private")
		part := d.part("/acl-later/k", id, 1, "secret")
		d.want(d.do("DELETE", "/acl-later?ownershipControls", ""), 204, "")
		d.want(d.do("PUT", "/acl-later?acl", "", "X-Amz-Acl: public-read"), 200, "")
		d.plantOldACL("acl-later")
		d.want(d.do("POST", "/acl-later/k?uploadId="+id, complete(part)), 200, "ETag")
		d.want(d.unsigned("/acl-later/k"), 403, "AccessDenied")
	})
}

func TestPrivateObjectIsAcceptedWhereAPolicySharesIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("acl-policy")
		d.putPolicy("acl-policy", allowPublicRead)
		d.want(d.do("PUT", "/acl-policy/k", "x", "X-Amz-Acl: private"), 200, "")
		d.want(d.unsigned("/acl-policy/k"), 200, "x")
	})
}

const enforcedOwnership = "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>"

func TestEnforcedOwnershipDisablesTheACL(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.want(d.do("PUT", "/acl-enforced", "", "X-Amz-Acl: public-read"), 200, "")
		d.plantOldACL("acl-enforced")
		d.want(d.do("PUT", "/acl-enforced/k", "x"), 200, "")
		d.want(d.unsigned("/acl-enforced/k"), 200, "x")
		d.want(d.do("PUT", "/acl-enforced?ownershipControls", enforcedOwnership), 400, "InvalidBucketAclWithObjectOwnership")
		d.plant("ownership/acl-enforced", enforcedOwnership) // as an earlier release could
		d.want(d.unsigned("/acl-enforced/k"), 403, "AccessDenied")
		d.want(d.do("PUT", "/acl-enforced/k", "x", "X-Amz-Acl: private"), 200, "")
	})
}

// After each copy, s3cmd puts the source's ACL on the new object.
func TestPrivateACLIsAcceptedWhileACLsAreDisabled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("acl-disabled")
		const key = "/acl-disabled/k"
		d.want(d.do("PUT", key, "x"), 200, "")
		d.want(d.do("PUT", key+"?acl", d.want(d.do("GET", key+"?acl", ""), 200, "").body), 200, "")
		d.want(d.do("PUT", key+"?acl", "", "X-Amz-Acl: bucket-owner-full-control"), 200, "")
		d.want(d.do("PUT", key+"?acl", "", "X-Amz-Grant-Read: id=ben"), 400, "AccessControlListNotSupported")

		d.want(d.do("DELETE", "/acl-disabled?ownershipControls", ""), 204, "")
		d.want(d.do("PUT", "/acl-disabled?acl", "", "X-Amz-Acl: public-read"), 200, "")
		d.plantOldACL("acl-disabled")
		d.want(d.unsigned(key), 403, "AccessDenied")
	})
}

func TestRefusedACLNamesTheSetting(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const key, public = "/acl-remedy/a", "X-Amz-Acl: public-read"
		d.bucket("acl-remedy")
		d.want(d.do("PUT", key, "x"), 200, "")
		d.expect(400, "put-bucket-ownership-controls.</Message>", map[string]answer{
			"put": d.do("PUT", key, "x", public), "upload": d.do("POST", key+"?uploads", "", public), "acl": d.do("PUT", key+"?acl", "", public),
			"copy": d.do("PUT", key+"2", "", public, "X-Amz-Copy-Source: "+key),
		})
		d.want(d.do("PUT", "/acl-remedy?acl", "", public), 400, "put-bucket-ownership-controls.</Reason>")
	})
}

// plantOldACL stores the ACL of a bucket as release 0.9.0 did, so that its READ grants cover the objects.
func (d *door) plantOldACL(bucket string) {
	d.t.Helper()
	d.plant("acl/"+bucket, d.want(d.do("GET", "/"+bucket+"?acl", ""), 200, "").body)
}

func TestBucketACLGrantsNoReadingOfObjects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		for bucket, c := range map[string]struct{ header, reader string }{
			"/list-public": {"X-Amz-Acl: public-read", ""}, "/list-shared": {"X-Amz-Grant-Full-Control: id=ben", "ben"},
		} {
			d.want(d.do("PUT", bucket, "", c.header), 200, "")
			d.store(bucket+"/k", "x")
			d.expect(403, "", d.readsOf(c.reader, bucket+"/k"))
			d.want(d.readsOf(c.reader, bucket+"/none")["get "+bucket+"/none"], 404, "NoSuchKey")
			if acl := d.want(d.do("GET", bucket+"/k?acl", ""), 200, "").body; strings.Contains(acl, "READ") {
				t.Errorf("the object has the ACL %s", acl)
			}
			d.plantOldACL(bucket[1:])
			d.expect(200, "", d.readsOf(c.reader, bucket+"/k"))
			d.want(d.do("PUT", bucket+"?acl", "", c.header), 200, "")
			d.expect(403, "", d.readsOf(c.reader, bucket+"/k"))
		}
		d.want(d.unsigned("/list-public"), 200, "<Key>k</Key>")
	})
}
