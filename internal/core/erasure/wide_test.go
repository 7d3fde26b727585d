package erasure

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

func TestDecisionsInAWideCode(t *testing.T) {
	s := &Scheme{Code: record.Code{Data: 5, Parity: 2}, Groups: []foci.Group{1, 2, 3, 4, 5, 6, 7}, State: Coding}
	missing, unwritten := record.Shard{Form: record.FormMissing, Code: s.Code}, record.Shard{Form: record.FormUnwritten, Code: s.Code}
	for _, test := range []struct {
		op    record.Op
		form  record.Shard // form is the form in group 4. The order of the copies starts with group 1.
		held  string
		wants Action
	}{
		{record.OpPut, record.Shard{}, "full full full full full full down", Shrink},
		{record.OpPut, record.Shard{}, "down full full full full full full", Wait},
		{record.OpChunk, record.Shard{}, "full full full full shard shard down", Wait},
		{record.OpChunk, unwritten, "full full full none shard shard down", TakeShard},
		{record.OpChunk, missing, "full full shard none shard shard down", TakeFull},
		{record.OpChunk, missing, "down down shard down shard none shard", Wait},
		{record.OpChunk, missing, "down shard shard down shard shard none", Abandon},
	} {
		c := censusOf(s, test.held)
		for i := range c.Reports {
			c.Reports[i].Replaced = false
		}
		r := Replica{Group: 4, Entry: record.Entry{Op: test.op, Size: foci.MaxPayload, Shard: test.form}}
		if got := r.Decide(c); got != test.wants {
			t.Errorf("%v with form %d in %q: action %d, want %d", test.op, test.form.Form, test.held, got, test.wants)
		}
	}
	r := Replica{Group: 4, Entry: record.Entry{Op: record.OpPut}}
	if !r.MayShrinkWithout(s, []foci.Group{7}) || r.MayShrinkWithout(s, []foci.Group{1}) {
		t.Error("a census is useful exactly if three earlier groups are up")
	}
}
