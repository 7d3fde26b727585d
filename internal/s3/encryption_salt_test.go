package s3

import (
	"fmt"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// The hash of a record's metadata and content is readable on disk. If that hash followed from the
// content and the request, it would confirm a guess of the content.
func TestHashOfEncryptedObjectIsUnpredictable(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("sse-salt")
		seen := map[string]bool{}
		write := func(body string, headers ...string) (repeated bool) {
			t.Helper()
			d.want(d.do("PUT", "/sse-salt/pin", body, headers...), 200, "")
			page, err := d.s.s.ListPage(t.Context(), "sse-salt", client.ListOptions{Prefix: "pin"})
			d.check(err)
			hash := fmt.Sprint(page.Items[0].Hash)
			repeated, seen[hash] = seen[hash], true
			return repeated
		}
		if write("1234") || !write("1234") {
			t.Error("the hash of a plain object varies")
		}
		for _, headers := range [][]string{useS3, useKMS} {
			for range 2 {
				if write("1234", headers...) {
					t.Errorf("a put with %q stores a predictable hash", headers)
				}
			}
		}
		d.want(d.do("PUT", "/sse-salt/source", "1234"), 200, "")
		d.want(d.do("PUT", "/sse-salt?encryption", `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>
		<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`), 200, "")
		for range 2 {
			if write("1234") || write("", request.CopySourceHeader+": sse-salt/source") {
				t.Error("a write under the bucket's default stores a predictable hash")
			}
		}
	})
}
