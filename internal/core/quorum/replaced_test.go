package quorum

import (
	"testing"

	"github.com/foci-store/foci/internal/protocol/record"
)

// TestReplacedAsItIsRead: the content that was voted for is replaced, and compaction drops it, before its
// log is read. The object is not taken for one without content: the groups vote again.
func TestReplacedAsItIsRead(t *testing.T) {
	r, s := read(t, nil)
	s.state("query 1", replicaStateOf(base))
	s.state("query 2", replicaStateOf(base, late))
	s.page("log 1", false)
	s.page("log 2", false)
	s.going()
	newer := rec(record.OpPut, 300, "newer")
	s.state("query 1", replicaStateOf(newer))
	s.state("query 2", replicaStateOf(newer))
	s.ended()
	if f, err := r.Result(); err != nil || f.ReplicaState.Base != newer.Version {
		t.Errorf("%+v, %v", f, err)
	}
}
