package compaction

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// TestSettled: what comes after a settled cut does not change its version.
func TestSettled(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := CutAt(rapid.Int64Range(0, 40).Draw(t, "until"), rapid.IntRange(0, 3).Draw(t, "versions"))
		settled, at := false, foci.Version{}
		for i := range rapid.IntRange(0, 40).Draw(t, "entries") {
			op := rapid.SampledFrom([]record.Op{record.OpPut, record.OpAppend, record.OpRemove, record.OpSwap}).Draw(t, "op")
			c.Add(&record.Entry{Op: op, Version: foci.Version{Time: int64(i), Nonce: 1}})
			if settled && c.Version() != at {
				t.Fatalf("the cut was settled at %v and is at %v", at, c.Version())
			}
			if c.Settled() {
				settled, at = true, c.Version()
			}
		}
	})
}
