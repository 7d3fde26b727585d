package s3

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// storedPart returns a part of an open upload.
func (d *door) storedPart(id string, number int) client.Part {
	d.t.Helper()
	for p, err := range d.s.uploads.Parts(d.t.Context(), id, number-1) {
		if err != nil {
			d.t.Fatal(err)
		}
		return p.Part
	}
	d.t.Fatalf("upload %s has no part %d", id, number)
	return client.Part{}
}

// awaitCleanup waits until the gateway has no background tasks for uploads.
func (d *door) awaitCleanup() {
	d.t.Helper()
	testwait.True(d.t, time.Minute, "uploads are cleaned up", func() bool { return d.s.cleaner.Pending() == 0 })
}

// completeWith makes a part the content of an object, bypassing the gateway's records.
func (d *door) completeWith(n foci.Name, p client.Part) error {
	u, err := d.s.s.Upload(n)
	if err == nil {
		_, err = u.Complete(d.t.Context(), []client.Part{p}, client.PutOptions{})
	}
	return err
}

func TestUnusedPartsAreFreed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.versioned("freed-parts")
		const target = "/freed-parts/a"
		unused := map[string]client.Part{}

		id := d.begun(target)
		d.part(target, id, 1, "aborted")
		unused["aborted"] = d.storedPart(id, 1)
		d.want(d.do("DELETE", target+"?uploadId="+id, ""), 204, "")

		id = d.begun(target)
		d.part(target, id, 1, "replaced")
		unused["replaced"] = d.storedPart(id, 1)
		kept := d.part(target, id, 1, "kept")
		d.part(target, id, 2, "left out")
		unused["left out"] = d.storedPart(id, 2)
		d.want(d.do("POST", target+"?uploadId="+id, complete(kept)), 200, "")

		d.awaitCleanup()
		for name, p := range unused {
			if err := d.completeWith(foci.Name{Bucket: "freed-parts", Key: "a"}, p); foci.KindOf(err) != foci.Gone {
				t.Errorf("completing the %s part: %v, want Gone", name, err)
			}
		}
		d.want(d.do("GET", target, ""), 200, "kept")
	})
}

// A gateway may abort an upload that another gateway has just completed.
func TestAbortKeepsCompletedContent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.versioned("late-abort")
		const target = "/late-abort/a"
		id := d.begun(target)
		d.part(target, id, 1, "completed")
		if err := d.completeWith(foci.Name{Bucket: "late-abort", Key: "a"}, d.storedPart(id, 1)); err != nil {
			t.Fatal(err)
		}
		d.want(d.do("DELETE", target+"?uploadId="+id, ""), 204, "")
		d.awaitCleanup()
		d.want(d.do("GET", target, ""), 200, "completed")
	})
}

func TestCopiesShareChunks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.versioned("shared")
		const source = "X-Amz-Copy-Source: shared/source"
		first, second := strings.Repeat("1", minPart), strings.Repeat("2", minPart)
		id := d.begun("/shared/source")
		parts := []string{d.part("/shared/source", id, 1, first), d.part("/shared/source", id, 2, second)}
		original := d.storedPart(id, 2)
		done := d.want(d.do("POST", "/shared/source?uploadId="+id, complete(parts...)), 200, "")
		etag := parsed[s3xml.Completed](d, done).ETag

		if got := parsed[s3xml.Copied](d, d.want(d.do("PUT", "/shared/copy", "", source), 200, "")); got.ETag != etag {
			t.Errorf("the copy has the ETag %s, want %s", got.ETag, etag)
		}
		summed := d.want(d.do("PUT", "/shared/summed", "", source, "X-Amz-Checksum-Algorithm: SHA256"), 200, "<ChecksumSHA256>")
		if got := parsed[s3xml.Copied](d, summed); strings.Contains(got.ETag, "-") {
			t.Errorf("the streamed copy has the ETag %s", got.ETag)
		}

		id = d.begun("/shared/part")
		span := fmt.Sprintf("X-Amz-Copy-Source-Range: bytes=%d-%d", minPart, 2*minPart-1)
		part := parsed[s3xml.CopiedPart](d, d.want(d.do("PUT", "/shared/part?partNumber=2&uploadId="+id, "", source, span), 200, ""))
		if a, b := chunksOf(t, original), chunksOf(t, d.storedPart(id, 2)); a != b {
			t.Errorf("the copied part has the chunks %x, want %x", b, a)
		}
		d.want(d.do("DELETE", "/shared/source?versionId="+versionOf(done), ""), 204, "")
		d.want(d.do("POST", "/shared/part?uploadId="+id, complete("<Part><PartNumber>2</PartNumber><ETag>"+part.ETag+"</ETag></Part>")), 200, "")
		d.want(d.do("GET", "/shared/part", ""), 200, second)
		d.want(d.do("GET", "/shared/copy", ""), 200, first+second)
	})
}

// chunksOf returns the manifest in the text form of a part, which follows the format, the part number
// and the object's ID.
func chunksOf(t testing.TB, p client.Part) string {
	t.Helper()
	text, err := p.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	b, err := base64.RawURLEncoding.DecodeString(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return string(b[1+4+len(foci.ID{}):][:record.ManifestSize])
}

func TestDeleteBucketFreesOpenUploads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.versioned("removed-parts")
		const target = "/removed-parts/a"
		id := d.begun(target)
		d.part(target, id, 1, "open")
		p := d.storedPart(id, 1)
		d.want(d.do("DELETE", "/removed-parts", ""), 204, "")
		d.awaitCleanup()
		if err := d.completeWith(foci.Name{Bucket: "removed-parts", Key: "a"}, p); foci.KindOf(err) != foci.Gone {
			t.Errorf("completing the part: %v, want Gone", err)
		}
	})
}
