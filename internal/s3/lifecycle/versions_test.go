package lifecycle

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Repeated listings through a small batch must yield all versions, oldest first.
func TestBatchYieldsOldestFirst(t *testing.T) {
	for count := range int64(12) {
		b := &batch{limit: 4}
		var deleted, want []int64
		for more := true; more; {
			for at := count; at > int64(len(deleted)); at-- {
				b.add(&client.ObjectVersion{Cursor: foci.Version{Time: at}}, nil)
			}
			var oldest []expiry
			if oldest, more = b.take(); len(oldest) > b.limit {
				t.Fatalf("the batch held %d versions", len(oldest))
			}
			for _, e := range oldest {
				deleted = append(deleted, e.version.Time)
			}
		}
		for at := range count {
			want = append(want, at+1)
		}
		if !slices.Equal(deleted, want) {
			t.Errorf("deleted %v, want %v", deleted, want)
		}
	}
}
