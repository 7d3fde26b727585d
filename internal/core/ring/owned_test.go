package ring

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
)

// TestOwnedDoesNotScanTheGroup checks that Owned visits only the backend's own points. Anti-entropy and
// usage counters call Owned once for each backend, so a scan would make their cost quadratic.
func TestOwnedDoesNotScanTheGroup(t *testing.T) {
	group := make([]Backend, 300)
	for i := range group {
		group[i] = Backend{ID: foci.BackendID{byte(i >> 8), byte(i), 1}, Group: 1, Weight: 1}
	}
	if err := Place(group, len(group)); err != nil {
		t.Fatal(err)
	}
	r, err := New(group)
	if err != nil {
		t.Fatal(err)
	}
	r.circles[0].owner = nil // a scan for the backend's points would panic
	for _, b := range group {
		var firsts []uint64
		for _, a := range r.Owned(Member{1, b.ID}) {
			firsts = append(firsts, a.First)
		}
		if !slices.Equal(firsts, b.Points) {
			t.Fatalf("the ranges of backend %v start at %x, want %x", b.ID, firsts, b.Points)
		}
	}
}
