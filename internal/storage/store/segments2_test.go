package store

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestSegments2AreRead opens directories whose segments are of format 2: everything is
// there, also beside new records, and again when the index is rebuilt from
// segments of both formats. They were written by the store of commit 041f5da, the last of
// that format, with fillFormat1; without the index.
func TestSegments2AreRead(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"closed", "killed"} {
		disk := unpacked(t, "segments2-"+how)
		var more []record.Record
		for i := range 3 {
			b := open(t, testOptions(disk))
			if err := holdsFormat1(b, more...); err != nil {
				t.Fatalf("%s, start %d: %v", how, i, err)
			}
			more = append(more, storetest.Record(record.OpPut, "new", int64(100+i), []byte("new"), nil))
			if _, err := storetest.Put(b, more[i]); err != nil {
				t.Fatal(err)
			}
			closeIt(t, b)
			if err := disk.RemoveAll("/backend/index"); err != nil {
				t.Fatal(err)
			}
		}
	}
}
