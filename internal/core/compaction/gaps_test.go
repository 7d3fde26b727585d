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
		gaps    bool
		third   record.Op
		dropped bool
	}{
		{false, record.OpSwap, false},
		{true, record.OpSwap, true},
		{true, record.OpAppend, false}, // the append would attach to the first record
	} {
		var log []record.Entry
		cut := compaction.Retention{Gaps: c.gaps}.Cut(100)
		for i, op := range []record.Op{record.OpPut, record.OpSwap, c.third, record.OpSwap} {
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
