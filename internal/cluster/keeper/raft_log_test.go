package keeper

import (
	"testing"

	"github.com/hashicorp/raft"
)

// Raft's metrics goroutine can read the log after Raft has shut down.
func TestReadAfterClose(t *testing.T) {
	s := openSnapshotStore(t, t.TempDir())
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	log := panicFreeStore{s, func(err error) { t.Errorf("a storage failure was reported: %v", err) }}
	if _, err := log.FirstIndex(); err == nil {
		t.Error("FirstIndex succeeded")
	}
	if err := log.GetLog(1, new(raft.Log)); err == nil {
		t.Error("GetLog succeeded")
	}
}
