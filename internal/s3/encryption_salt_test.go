package s3

import (
	"testing"

	"github.com/foci-store/foci"
)

// The hash of a record's metadata and content is readable on disk. If the metadata followed from the
// content and the request, the hash would confirm a guess of the content.
func TestEncryptedMetadataIsUnpredictable(t *testing.T) {
	d := newDoor(t)
	d.bucket("sse-salt")
	seen := map[string]bool{}
	write := func(body string, headers ...string) (repeated bool) {
		t.Helper()
		d.want(d.do("PUT", "/sse-salt/pin", body, headers...), 200, "")
		info, err := d.s.s.Stat(t.Context(), foci.Name{Bucket: "sse-salt", Key: "pin"})
		d.check(err)
		repeated, seen[string(info.Meta)] = seen[string(info.Meta)], true
		return repeated
	}
	if write("1234") || !write("1234") {
		t.Error("the metadata of a plain object varies")
	}
	for _, headers := range [][]string{useS3, useKMS, {useS3[0], "If-Match: *"}} {
		if write("1234", headers...) || write("1234", headers...) {
			t.Errorf("a put with %q stores predictable metadata", headers)
		}
	}
	d.want(d.do("PUT", "/sse-salt/source", "1234"), 200, "")
	d.want(d.do("PUT", "/sse-salt?encryption", `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>
		<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`), 200, "")
	if write("1234") || write("", copySource+": sse-salt/source") {
		t.Error("a write under the bucket's default stores predictable metadata")
	}
}
