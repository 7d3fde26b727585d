package keeper

import (
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

func openSnapshotStore(t *testing.T, dir string) *store {
	t.Helper()
	s, err := openStore(vfs.WaitForSpace(vfs.OS(), time.Second), dir, foci.NodeID{1}, foci.Birth{1}, slog.New(slog.DiscardHandler), nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// position is the term and index of a snapshot.
type position struct{ term, index uint64 }

// beginSnapshot returns a sink to which data has been written.
func beginSnapshot(t *testing.T, s *store, at position, data string) raft.SnapshotSink {
	t.Helper()
	sink, err := s.Create(raft.SnapshotVersionMax, at.index, at.term, raft.Configuration{Servers: []raft.Server{s.self.voter()}}, 1, nil)
	if err == nil {
		_, err = io.WriteString(sink, data)
	}
	if err != nil {
		t.Fatal(err)
	}
	return sink
}

func expectSnapshot(t *testing.T, s *store, id, want string) {
	t.Helper()
	_, r, err := s.Open(id)
	if err != nil {
		t.Fatalf("the %s snapshot: %v", want, err)
	}
	if got, err := io.ReadAll(r); err != nil || string(got) != want {
		t.Errorf("snapshot %s holds %q, %v; want %q", id, got, err, want)
	}
}

func TestSnapshotStoreKeepsHighestTermAndIndex(t *testing.T) {
	for name, c := range map[string]struct {
		first, second position
		want          string
	}{
		"higher index":           {position{2, 10}, position{2, 20}, "second"},
		"lower index":            {position{2, 20}, position{2, 10}, "first"},
		"higher term":            {position{2, 10}, position{3, 10}, "second"},
		"lower term":             {position{3, 10}, position{2, 10}, "first"},
		"term counts over index": {position{3, 10}, position{2, 20}, "first"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := openSnapshotStore(t, dir)
			first, second := beginSnapshot(t, s, c.first, "first"), beginSnapshot(t, s, c.second, "second")
			for _, sink := range []raft.SnapshotSink{first, second} {
				if err := sink.Close(); err != nil {
					t.Fatal(err)
				}
			}
			// Raft opens an installed snapshot by the ID of its sink, whichever is newer.
			expectSnapshot(t, s, second.ID(), "second")
			if err := s.close(); err != nil {
				t.Fatal(err)
			}
			s = openSnapshotStore(t, dir)
			defer s.close()
			list, err := s.List()
			if err != nil || len(list) != 1 {
				t.Fatalf("List: %v, %v", list, err)
			}
			expectSnapshot(t, s, list[0].ID, c.want)
		})
	}
}

func TestCanceledSnapshotIsNotStored(t *testing.T) {
	s := openSnapshotStore(t, t.TempDir())
	defer s.close()
	sink := beginSnapshot(t, s, position{1, 1}, "incomplete")
	if err := sink.Cancel(); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	if list, err := s.List(); err != nil || len(list) != 0 {
		t.Errorf("List: %v, %v", list, err)
	}
}
