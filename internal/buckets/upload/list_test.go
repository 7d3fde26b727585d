package upload

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// A record may be removed after a listing has read its key, but before the listing reads its metadata. The listing then
// yields an item with Removed set and no metadata.
func TestUploadThatEndsDuringAListingIsOmitted(t *testing.T) {
	n := foci.Name{Bucket: "bucket", Key: "a"}
	for _, isRemoved := range []bool{false, true} {
		item := client.Item{Key: recordName(n, newID(time.Now())).Key, Removed: isRemoved}
		u, err := Store{}.opened(t.Context(), n.Bucket, &item, len(uploads+n.Bucket+"/"))
		if err != nil || (u == nil) != isRemoved {
			t.Errorf("with Removed = %v, the listing yields %+v and %v", isRemoved, u, err)
		}
	}
}
