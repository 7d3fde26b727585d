package keeper

import (
	"testing"

	"github.com/hashicorp/raft"
)

// TestLayoutPrecedesMembership checks that a server that has received only the first entry cannot start an election.
// Such a server could otherwise lead a Raft cluster that has no layout.
func TestLayoutPrecedesMembership(t *testing.T) {
	t.Parallel()
	s := openSnapshotStore(t, t.TempDir())
	defer func() { _ = s.close() }()
	if err := s.bootstrap(raft.Configuration{Servers: []raft.Server{s.self.voter()}}, &change{epoch: 1}); err != nil {
		t.Fatal(err)
	}
	for i, want := range []raft.LogType{raft.LogCommand, raft.LogConfiguration} {
		var entry raft.Log
		if err := s.GetLog(uint64(i+1), &entry); err != nil || entry.Type != want {
			t.Errorf("entry %d has the type %v, want %v: %v", i+1, entry.Type, want, err)
		}
	}
}
