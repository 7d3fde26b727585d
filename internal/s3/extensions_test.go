package s3

import (
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
)

// Without their parameter, these requests would list, create, delete or read something.
func TestExtensionsOfOtherStoresAreRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("extensions")
		d.expect(501, "NotImplemented", map[string]answer{
			"watch":       d.do("GET", "/extensions?events=s3%3AObjectCreated%3A%2A&ping=10&prefix=&suffix=", ""),
			"watch all":   d.do("GET", "/?events=s3%3AObjectCreated%3A%2A&ping=10", ""),
			"metrics":     d.do("GET", "/extensions?replication-metrics=2", ""),
			"resync":      d.do("PUT", "/extensions-new?replication-reset=", ""),
			"inventory":   d.do("DELETE", "/extensions?minio-inventory=&id=a", ""),
			"transformed": d.do("GET", "/extensions/a?lambdaArn=a", ""),
		})
		d.want(d.do("HEAD", "/extensions", ""), 200, "")
		d.want(d.do("HEAD", "/extensions-new", ""), 404, "")
		d.want(d.do("GET", "/extensions/a?events=1", ""), 404, "NoSuchKey")
	})
}

func TestAnnotationCallsLeaveTheObjectAlone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("annotated")
		d.want(d.do("PUT", "/annotated/a", "content"), 200, "")
		for _, method := range []string{"PUT", "GET", "DELETE"} {
			d.want(d.do(method, "/annotated/a?annotation&annotationName=note", ""), 501, "ObjectAnnotation is not implemented")
		}
		d.holds("/annotated/a", "content")
	})
}

func TestControlCallsLetClientsFallBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		const path = "/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Aphotos"
		d.bucket("v20180820")
		d.want(d.do("PUT", path, "an ordinary object"), 200, "")
		for _, method := range []string{"GET", "POST", "DELETE"} {
			for _, account := range []string{"000000000000", ""} {
				d.want(d.do(method, path, "", "X-Amz-Account-Id: "+account), 405, "<ErrorResponse><Error><Code>MethodNotAllowed</Code>")
			}
		}
		d.want(d.do("GET", path, ""), 200, "an ordinary object")
	})
}
