package s3

import (
	"crypto/md5"
	"fmt"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/checksum"
	"github.com/foci-store/foci/internal/testing/bubble"
)

func TestCopyToAnotherBucketHasTheDigestsOfItsContent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := newDoor(t)
		d.bucket("digests-from")
		d.bucket("digests-to")
		content := noise(1000)
		d.want(d.do("PUT", "/digests-from/whole", content), 200, "")
		d.want(d.do("PUT", "/digests-from/appended", content[:900]), 200, "")
		_, err := d.s.s.Append(t.Context(), foci.Name{Bucket: "digests-from", Key: "appended"}, strings.NewReader(content[900:]), 100)
		d.check(err)
		id := d.begun("/digests-from/joined")
		d.want(d.do("POST", "/digests-from/joined?uploadId="+id, complete(d.part("/digests-from/joined", id, 1, content))), 200, "")
		for _, key := range []string{"whole", "appended", "joined"} {
			for _, kind := range []checksum.Algorithm{checksum.Default, checksum.SHA256} {
				t.Logf("%s with %s", key, kind)
				d.want(d.do("PUT", "/digests-to/copy", "", request.CopySourceHeader+": digests-from/"+key, "X-Amz-Checksum-Algorithm: "+string(kind)), 200, "")
				d.wantHeaders(d.holds("/digests-to/copy", content, "X-Amz-Checksum-Mode: ENABLED"),
					fmt.Sprintf(`ETag: "%x"`, md5.Sum([]byte(content))), "X-Amz-Checksum-"+string(kind)+": "+sumOf(kind, content))
			}
		}
	})
}
