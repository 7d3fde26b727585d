package s3

import (
	"testing"

	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// The order of the parts is checked before their sizes. Otherwise the short last part of a valid upload
// would be blamed for a list that is only out of order.
func TestPartsOutOfOrder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("part-order")
		const target = "/part-order/a"
		id := d.begun(target)
		first, second := d.part(target, id, 1, "first"), d.part(target, id, 2, "second")
		d.want(d.do("POST", target+"?uploadId="+id, complete(second, first)), 400, "<Code>InvalidPartOrder<")
		d.want(d.do("POST", target+"?uploadId="+id, complete(first, first)), 400, "<Code>InvalidPartOrder<")
		d.want(d.do("POST", target+"?uploadId="+id, complete(first, second)), 400, "<Code>EntityTooSmall<")
	})
}

func TestErrorsLackResultHeaders(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("error-headers")
		const target = "/error-headers/a"
		id := d.begun(target)
		d.want(d.do("POST", target+"?uploadId="+id, complete(d.part(target, id, 1, "part"))), 200, "")
		d.wantHeaders(d.want(d.do("GET", target+"?partNumber=1", ""), 206, "part"), "X-Amz-Mp-Parts-Count: 1")
		d.wantHeaders(d.want(d.do("GET", target+"?partNumber=2", ""), 416, "InvalidPartNumber"), "X-Amz-Mp-Parts-Count")
		d.wantHeaders(d.want(d.do("GET", "/error-headers?lifecycle", ""), 404, "NoSuchLifecycleConfiguration"), transitionSizeHeader)
		d.wantHeaders(d.want(d.do("PUT", "/error-headers?lifecycle", "<"), 400, "MalformedXML"), transitionSizeHeader)
	})
}

func TestRefusedWriteHeaders(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("write-headers")
		d.want(d.do("PUT", "/write-headers/source", "content"), 200, "")
		const target, from = "/write-headers/a", request.CopySourceHeader + ": write-headers/source"
		for _, c := range []struct {
			header string
			status int
			code   string
		}{
			{"X-Amz-Storage-Class: COLD", 400, "InvalidStorageClass"},
			{"X-Amz-Storage-Class: GLACIER", 501, "NotImplemented"},
			{"X-Amz-Object-Lock-Event-Hold: ON", 501, "NotImplemented"},
			{"X-Amz-Object-Lock-Event-Hold-Duration-Days: 1", 501, "NotImplemented"},
			{"X-Amz-Object-Annotation-Directive: MERGE", 400, "InvalidArgument"},
		} {
			d.want(d.do("PUT", target, "content", c.header), c.status, "<Code>"+c.code+"<")
			d.want(d.do("PUT", target, "", from, c.header), c.status, "<Code>"+c.code+"<")
			d.want(d.do("POST", target+"?uploads", "", c.header), c.status, "<Code>"+c.code+"<")
		}
		d.want(d.do("HEAD", target, ""), 404, "")
		d.want(d.do("PUT", target, "", from, "X-Amz-Object-Annotation-Directive: EXCLUDE"), 200, "")
	})
}

// An ACL that names another owner is refused. A grant to that owner would otherwise be dropped.
func TestACLCannotChangeOwner(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.want(d.do("PUT", "/acl-owner", "", "X-Amz-Object-Ownership: ObjectWriter"), 200, "")
		d.want(d.do("PUT", "/acl-owner/a", "content"), 200, "")
		acl := func(owner string) string {
			return "<AccessControlPolicy><Owner><ID>" + owner + `</ID></Owner><AccessControlList><Grant>` +
				`<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"><ID>alice</ID></Grantee>` +
				"<Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>"
		}
		for _, target := range []string{"/acl-owner/a?acl", "/acl-owner?acl"} {
			d.want(d.do("PUT", target, acl("alice")), 400, "cannot change the owner")
			d.want(d.do("PUT", target, acl(iam.OwnerID)), 200, "")
			d.want(d.do("GET", target, ""), 200, "<ID>alice</ID>")
		}
	})
}
