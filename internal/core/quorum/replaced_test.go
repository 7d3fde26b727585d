package quorum

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/record"
)

// TestReplacedAsItIsRead: the content that was voted for is replaced, and compaction drops it, before its
// log is read. The object is not taken for one without content: the groups vote again.
func TestReplacedAsItIsRead(t *testing.T) {
	r, s := read(t, nil)
	s.vote("query 1", voteOf(base))
	s.vote("query 2", voteOf(base, late))
	s.page("log 1", false)
	s.page("log 2", false)
	s.going()
	newer := rec(record.OpPut, 300, "newer")
	s.vote("query 1", voteOf(newer))
	s.vote("query 2", voteOf(newer))
	s.ended()
	if f, err := r.Result(); err != nil || f.Vote.Base != newer.Version {
		t.Errorf("%+v, %v", f, err)
	}
}
