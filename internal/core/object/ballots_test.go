package object

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// TestVoidAmongBallots: what takes the place of a version is content that was there. A record of
// compare-and-set that another one was faster than was not, and neither is the voided content itself
// there, though its first record is.
func TestVoidAmongBallots(t *testing.T) {
	at := func(i int64) foci.Version { return foci.Version{Time: i, Nonce: 1} }
	entry := func(op record.Op, i int64) record.Entry {
		return record.Entry{Op: op, Version: at(i), Length: 1, Size: 1, Hash: record.Hash{byte(i)}}
	}
	h := new(History)
	add := func(op record.Op, i int64, l *record.Lineage) {
		t.Helper()
		e, meta := entry(op, i), []byte(nil)
		if l != nil {
			meta = l.Append(nil)
		}
		if err := h.Add(&e, meta); err != nil {
			t.Fatal(err)
		}
	}
	add(record.OpPut, 1, nil)
	add(record.OpPut, 2, nil)
	add(record.OpSwap, 3, &record.Lineage{Since: at(2), Done: []foci.Version{at(2)}}) // 5 was faster
	add(record.OpPut, 4, nil)                                                         // and faster than this, too
	add(record.OpSwap, 5, &record.Lineage{Of: record.State{Newest: at(2)}, Since: at(1), Done: []foci.Version{at(2)}})
	for _, v := range []int64{2, 5} {
		p, err := h.Plan(at(v))
		if err != nil || p.Op != record.OpRestore || len(p.Parts) != 1 || p.Parts[0].Version != at(1) || p.Void.Version != at(v) {
			t.Errorf("void of %d: %+v, %v", v, p, err)
		}
	}
	if p, err := h.Plan(at(1)); err != nil || p.Op != record.OpVoid {
		t.Errorf("void of an earlier version: %+v, %v", p, err)
	}
	add(record.OpPut, 6, nil)
	if p, err := h.Plan(at(6)); err != nil || len(p.Parts) != 1 || p.Parts[0].Version != at(5) {
		t.Errorf("void of a put above them: %+v, %v", p, err)
	}
}
