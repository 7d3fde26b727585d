package damage

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

func TestDismissedRecordIsKnownButNotReported(t *testing.T) {
	var l, restored List
	r := Record{Segment: 1, Offset: 64, End: 128, ID: foci.ID{1}}
	l.Add(r)
	l.Dismiss(1, 64)
	if l.Report(r) || len(l.Replace(1, 0, 256, []Record{r})) > 0 {
		t.Error("a dismissed record is new again")
	}
	if len(places(&l)) > 0 || l.Count() != 0 || !l.Has(1, 64) || !l.IsDismissed(1, 64) {
		t.Errorf("the list reports %x, counts %d records, or has forgotten the record", places(&l), l.Count())
	}
	if restored.Decode(codec.NewReader(l.Append(nil))); !restored.Has(1, 64) {
		t.Error("the encoding omits the record")
	}
}

func TestDismissedRecordMakesRoom(t *testing.T) {
	var l List
	for i := range uint32(MaxListed) {
		l.Add(Record{Segment: 1, Offset: 64 + 8*i})
	}
	for range 3 {
		l.Report(Record{Segment: 2, Offset: 64})
	}
	if l.Count() != MaxListed+1 || l.Has(2, 64) {
		t.Errorf("a full list counts %d records after three reads of one more record", l.Count())
	}
	l.Dismiss(1, 64)
	if !l.Report(Record{Segment: 2, Offset: 64}) || !l.Has(2, 64) {
		t.Error("a dismissed record keeps another record out")
	}
}

// TestRangeOutlivesItsFirstRecord repairs the first record of a damaged range. The scrub would take the rows of the
// range's other records for a fault of the index if the range were no longer listed.
func TestRangeOutlivesItsFirstRecord(t *testing.T) {
	first, gap := Record{Segment: 1, Offset: 64, End: 128, ID: foci.ID{1}}, Record{Segment: 1, Offset: 64, End: 512}
	for _, order := range [][]Record{{first, gap}, {gap, first}} {
		var l List
		l.Add(order[0])
		l.Add(order[1])
		l.Repaired(1, 64)
		if l.Has(1, 64) || !l.Has(1, 128) || !l.Has(1, 504) {
			t.Errorf("after adding %+v, the list has %x", order, places(&l))
		}
	}
}
