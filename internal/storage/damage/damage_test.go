package damage

import (
	"reflect"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/testing/testcodec"
)

func places(l *List) (at []uint32) {
	all, _ := l.All()
	for _, r := range all {
		at = append(at, uint32(r.Segment)<<16|r.Offset)
	}
	return at
}

// TestListIsInOrder: a record is listed once, at the time when it was first found, and
// learns its name later.
func TestListIsInOrder(t *testing.T) {
	var l List
	id := foci.ID{1}
	for _, r := range []Record{{Segment: 2, Offset: 64, Seen: 5}, {Segment: 1, Offset: 128, Seen: 6}, {Segment: 2, Seen: 7}} {
		if !l.Add(r) {
			t.Errorf("%+v is not new", r)
		}
	}
	if l.Add(Record{Segment: 2, Offset: 64, ID: id, Seen: 9}) {
		t.Error("a record is new twice")
	}
	all, over := l.All()
	want := []Record{{Segment: 1, Offset: 128, Seen: 6}, {Segment: 2, Seen: 7}, {Segment: 2, Offset: 64, ID: id, Seen: 5}}
	if !reflect.DeepEqual(all, want) || over != 0 {
		t.Errorf("%+v, %d more", all, over)
	}
	if l.Has(1, 64) || !l.Has(1, 128) || !l.Has(2, 4096) {
		t.Error("a record is not found at its place, or where it is not")
	}
	l.Forget(2)
	if got := places(&l); !reflect.DeepEqual(got, []uint32{1<<16 | 128}) {
		t.Errorf("after the segment is gone: %x", got)
	}
}

// TestReplaceIsOfOneRange keeps what is outside of the range that was read again.
func TestReplaceIsOfOneRange(t *testing.T) {
	var l List
	for _, at := range []uint32{64, 128, 256, 512} {
		l.Add(Record{Segment: 1, Offset: at, Seen: 1})
	}
	l.Add(Record{Segment: 2, Offset: 128, Seen: 1})
	added := l.Replace(1, 128, 512, []Record{{Segment: 1, Offset: 256, Seen: 2}, {Segment: 1, Offset: 384, Seen: 2}})
	if len(added) != 1 || added[0].Offset != 384 {
		t.Errorf("new are %+v", added)
	}
	all, _ := l.All()
	if got := places(&l); !reflect.DeepEqual(got, []uint32{1<<16 | 64, 1<<16 | 256, 1<<16 | 384, 1<<16 | 512, 2<<16 | 128}) || all[1].Seen != 1 {
		t.Errorf("%+v", all)
	}
}

// TestOverTheLimitIsCounted lists no more than the limit.
func TestOverTheLimitIsCounted(t *testing.T) {
	var l List
	for i := range MaxListed + 3 {
		l.Add(Record{Segment: 1, Offset: uint32(64 + 8*i)})
	}
	if all, over := l.All(); len(all) != MaxListed || over != 3 || l.Count() != MaxListed+3 {
		t.Errorf("%d listed, %d over it, %d in all", len(all), over, l.Count())
	}
	l.Recount()
	if l.Count() != MaxListed {
		t.Errorf("%d after counting began anew", l.Count())
	}
}

func FuzzList(f *testing.F) {
	var l List
	f.Add(l.Append(nil))
	l.Add(Record{Segment: 7, Offset: 64, ID: foci.ID{9}, Version: foci.Version{Time: 3, Nonce: 4}, Seen: 5})
	l.Add(Record{Segment: 7, Offset: 128})
	f.Add(l.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) { testcodec.Stable(t, b, new(List), new(List)) })
}

// TestListSurvivesItsEncoding, and what is out of order is refused.
func TestListSurvivesItsEncoding(t *testing.T) {
	var l, again List
	l.Add(Record{Segment: 7, Offset: 64, ID: foci.ID{9}, Version: foci.Version{Time: 3, Nonce: 4}, Seen: 5})
	l.Add(Record{Segment: 8})
	b := l.Append(nil)
	if err := codec.Unmarshal(b, &again); err != nil || !reflect.DeepEqual(l.records, again.records) {
		t.Fatalf("%+v, %v", again.records, err)
	}
	b[12] = 9 // the segment of the first
	if err := codec.Unmarshal(b, &again); foci.KindOf(err) != foci.Protocol || len(again.records) != 2 {
		t.Errorf("out of order: %v", err)
	}
}
