package compaction_test

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/record"
)

// The object's first record is in another segment, and the second record is expired.
func TestGapsDropABaseAboveAnOlderRecord(t *testing.T) {
	for _, c := range []struct {
		first, third record.Op
		dropped      bool
	}{
		{record.OpPut, record.OpSwap, true},
		{record.OpAppend, record.OpSwap, true},
		{record.OpPut, record.OpAppend, false},     // The append would attach to the first record.
		{record.OpFencedSwap, record.OpPut, false}, // The tokens of the first record could apply again.
	} {
		var log []record.Entry
		cut := compaction.Retention{}.Cut(100)
		for i, op := range []record.Op{c.first, record.OpSwap, c.third, record.OpSwap} {
			log = append(log, record.Entry{Op: op, Version: foci.Version{Time: int64(i + 1), Nonce: 1}})
			cut.Add(&log[i])
		}
		reach := cut.Reach()
		for i := range log {
			reach.Add(&log[i], i == 1)
		}
		if reach.Drops(&log[1]) != c.dropped || reach.Drops(&log[3]) {
			t.Errorf("%+v: drops the second record: %t, the current record: %t", c, reach.Drops(&log[1]), reach.Drops(&log[3]))
		}
	}
}
