package hints

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// TestMissedIsBounded checks that the store remembers the oldest missed version for at most maxMissed hints.
func TestMissedIsBounded(t *testing.T) {
	h := New(foci.BackendID{}, nil, 1)
	var m object.Missed
	m.Add(foci.Version{Time: 1})
	for i := range maxMissed + 1 {
		h.recordMissed(Hint{Group: foci.Group(i)}, m, true)
	}
	if n := len(h.missed); n != maxMissed || !h.missed[Hint{Group: maxMissed}].IsZero() {
		t.Errorf("%d are kept", n)
	}
}

// TestGiverTags checks that a hint's sender survives its encoding, and that a row without a known sender counts as
// a member's.
func TestGiverTags(t *testing.T) {
	for _, w := range []share.Who{{Principal: rights.Client("web")}, {}, {Member: true}} {
		row := senderTag(w)
		if got := senderOf(row); got != w {
			t.Errorf("%+v became %+v", w, got)
		}
	}
	for _, row := range [][]byte{nil, {1}, {77, 'x'}} {
		if got := senderOf(row); got != (share.Who{Member: true}) {
			t.Errorf("%v is of %+v", row, got)
		}
	}
}
