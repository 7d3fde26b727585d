package bucketfs

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// The versions in this test are unmarked, like those of earlier releases, so only the size changes.
func TestLateAppendGetsANewInode(t *testing.T) {
	t.Parallel()
	f := mountBucket(t, 1, Options{})
	n, now := foci.Name{Bucket: bucket, Key: "log"}, time.Now().UnixNano()
	f.check(f.cluster.StoreAt(t.Context(), n, record.OpAppend, foci.Version{Time: now, Nonce: 2}, "b"))
	f.wantContent("log", []byte("b"))
	f.check(f.cluster.StoreAt(t.Context(), n, record.OpAppend, foci.Version{Time: now, Nonce: 1}, "a"))
	f.wantContent("log", []byte("ab"))
}
