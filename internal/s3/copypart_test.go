package s3

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// copyPart copies a part, and returns its entry for the completion.
func (d *door) copyPart(target, id string, number int, source string, headers ...string) string {
	d.t.Helper()
	a := d.want(d.do("PUT", fmt.Sprintf("%s?partNumber=%d&uploadId=%s", target, number, id), "", append(headers, request.CopySourceHeader+": "+source)...), 200, "")
	return fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", number, parsed[s3xml.CopiedPart](d, a).ETag)
}

// deleteAndRelease deletes the version that a completion created. It then removes the key's claim on a
// part, as the nodes would do a little later.
func (d *door) deleteAndRelease(n foci.Name, completion answer, p client.Part) (outcome claims.Outcome) {
	d.t.Helper()
	d.want(d.do("DELETE", "/"+n.String()+"?versionId="+versionOf(completion), ""), 204, "")
	var m record.Manifest
	d.check(codec.Unmarshal([]byte(chunksOf(d.t, p)), &m))
	// A replica can miss the deletion while another test changes the layout, and then keeps the claim. A read from
	// all groups repairs that replica. Anti-entropy would take a minute.
	all := d.s.s.With(client.SessionOptions{Read: foci.All})
	testwait.True(d.t, time.Minute, "the claim is removed", func() bool {
		_, err := all.Stat(d.t.Context(), n)
		if err != nil && foci.KindOf(err) != foci.NotFound {
			return false
		}
		outcome, _, err = peer.Of(d.s.s.Client()).Uploads(foci.Reg).Reclaim(d.t.Context(), n, &m, 0)
		return err == nil && outcome != claims.Kept
	})
	return outcome
}

func TestCopiedPartOutlivesOtherUploads(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.versioned("held")
		content := noise(minPart)
		for _, key := range []string{"aborted", "deleted", "replaced"} {
			source, target := "/held/source-"+key, "/held/"+key
			id := d.begun(source)
			entry := d.part(source, id, 1, content)
			original := d.storedPart(id, 1)
			stored := d.want(d.do("POST", source+"?uploadId="+id, complete(entry)), 200, "")

			id, other := d.begun(target), d.begun(target)
			entry = d.copyPart(target, id, 1, source)
			shared, name := d.storedPart(id, 1), foci.Name{Bucket: "held", Key: key}
			switch key {
			case "aborted":
				d.copyPart(target, other, 1, source)
				d.want(d.do("DELETE", target+"?uploadId="+other, ""), 204, "")
			case "deleted":
				d.deleteAndRelease(name, d.want(d.do("POST", target+"?uploadId="+other, complete(d.copyPart(target, other, 1, source))), 200, ""), shared)
			case "replaced":
				d.copyPart(target, id, 2, source)
				d.part(target, id, 2, "other content")
			}
			d.awaitCleanup()
			if d.deleteAndRelease(foci.Name{Bucket: "held", Key: "source-" + key}, stored, original) == claims.Dead {
				t.Errorf("%s: the acknowledged part was freed with its source", key)
				continue
			}
			done := d.want(d.do("POST", target+"?uploadId="+id, complete(entry)), 200, "")
			d.awaitCleanup()
			d.holds(target, content)

			if d.deleteAndRelease(name, done, shared) != claims.Dead {
				t.Errorf("%s: the chunks are still claimed after the last object was deleted", key)
			}
		}
	})
}

func TestCopiedPartsKeepTheirEncryption(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("part-sse")
		const source, target = "/part-sse/source", "/part-sse/copy"
		for _, sse := range [][]string{useS3, useKMS} {
			content := noise(minPart + 100)
			d.encrypted(d.do("PUT", source, content, sse...), sse...)
			span := func(first, last int) string {
				return fmt.Sprintf("%s-Range: bytes=%d-%d", request.CopySourceHeader, first, last)
			}

			id := d.begun(target)
			parts := complete(d.copyPart(target, id, 1, source, span(0, minPart-1)), d.copyPart(target, id, 2, source, span(minPart, minPart+99)))
			d.encrypted(d.do("POST", target+"?uploadId="+id, parts), sse...)
			d.encrypted(d.holds(target, content), sse...)

			id = d.begun(target) // This upload has a shared part and an unencrypted part.
			parts = complete(d.copyPart(target, id, 1, source), d.part(target, id, 2, "plain"))
			d.encrypted(d.do("POST", target+"?uploadId="+id, parts), sse...)
			d.encrypted(d.holds(target, content+"plain"), sse...)
			if d.onDisk(content[:100]) || d.onDisk(content[minPart:]) {
				t.Errorf("%q: the copy is on disk in plain text", sse)
			}
		}
	})
}

func TestCopyKeepsTheEncryptionOfAnAppend(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("append-sse")
		d.want(d.do("PUT", "/append-sse/source", "plain"), 200, "")
		secret, s := noise(100), d.s.s.With(client.SessionOptions{Encryption: client.Encryption{Key: client.DefaultKey}})
		_, err := s.Append(t.Context(), foci.Name{Bucket: "append-sse", Key: "source"}, strings.NewReader(secret), 100)
		d.check(err)
		d.bucket("append-sse-copy")
		d.encrypted(d.do("PUT", "/append-sse-copy/a", "", request.CopySourceHeader+": append-sse/source"), useS3...)
		if d.holds("/append-sse-copy/a", "plain"+secret); d.onDisk(secret) {
			t.Error("the copy is on disk in plain text")
		}
	})
}
