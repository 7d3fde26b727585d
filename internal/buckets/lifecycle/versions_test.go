package lifecycle

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Locked versions stay in every listing, but a run must still reach the newer versions and end.
func TestBatchPassesVersionsThatStay(t *testing.T) {
	b := &batch{limit: 4}
	var tried []int64
	for more := true; more && len(tried) < 100; {
		for at := int64(10); at > 0; at-- {
			b.add(&client.ObjectVersion{Cursor: foci.Version{Time: at}}, nil)
		}
		var oldest []expiry
		oldest, more = b.take()
		for _, e := range oldest {
			tried = append(tried, e.version.Time)
		}
	}
	if !slices.Equal(tried, []int64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}) {
		t.Errorf("tried %v", tried)
	}
}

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
