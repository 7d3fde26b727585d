package s3

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// TestPartWithoutContentIsRefused completes an upload whose part is listed but has no chunks,
// as after a restore by release 0.3.0.
func TestPartWithoutContentIsRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("missing-part")
		const target = "/missing-part/k"
		id := d.begun(target)
		part := d.part(target, id, 1, "content")
		other, err := d.s.s.Upload(foci.Name{Bucket: "missing-part", Key: "k"})
		if err != nil {
			t.Fatal(err)
		}
		for p, err := range d.s.uploads.Parts(t.Context(), id, 0) {
			if err == nil {
				err = other.Abort(t.Context(), p.Part)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		d.want(d.do("POST", target+"?uploadId="+id, complete(part)), 400, "InvalidPart")
		d.want(d.do("GET", target, ""), 404, "NoSuchKey")
		d.want(d.do("POST", target+"?uploadId="+id, complete(d.part(target, id, 1, "content"))), 200, "")
	})
}
