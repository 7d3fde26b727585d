package s3

import (
	"net/http"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// split sends the comma-separated parts of a header as separate lines, which keeps a signature valid.
func split(r *http.Request, name string) *http.Request {
	r.Header[name] = strings.Split(r.Header.Get(name), ",")
	return r
}

func TestSplitHeaderKeepsItsSignedMeaning(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("split")
		d.want(d.do("PUT", "/split/a", "secret"), 200, "")
		d.want(d.do("PUT", "/split/a,b", "shared"), 200, "")
		d.want(d.send(split(d.presign("PUT", "/split/copy", "", request.CopySourceHeader+": split/a,b"), request.CopySourceHeader)), 200, "CopyObjectResult")
		if got := d.do("GET", "/split/copy", "").body; got != "shared" {
			t.Errorf("the copy contains %q, want the content of the signed source", got)
		}
		d.want(d.send(split(d.presign("PUT", "/split/typed", "x", "Content-Type: text/html;a=,b"), "Content-Type")), 200, "")
		d.wantHeaders(d.do("HEAD", "/split/typed", ""), "Content-Type: text/html;a=,b")
	})
}

func TestEmptyHeaderDoesNotHideItsRepetition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.want(d.do("PUT", "/repeated", "", "X-Amz-Acl: public-read-write"), 200, "")
		const sse = "X-Amz-Server-Side-Encryption"
		d.want(d.send(split(d.presign("PUT", "/repeated/signed", "x", sse+": ,AES256"), sse)), 400, "InvalidArgument")
		d.want(d.send(split(d.request("PUT", "/repeated/anonymous", "x", sse+": ,AES256"), sse)), 400, "InvalidArgument")
	})
}
