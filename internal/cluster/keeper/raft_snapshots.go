package keeper

import (
	"bytes"
	"cmp"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// snapshot holds the state machine's content and the Raft membership as of one log entry. The store
// keeps the snapshot with the highest term and index.
type snapshot struct {
	index, term  uint64
	servers      raft.Configuration
	serversIndex uint64 // the index of the log entry that set the membership
	data         []byte
}

// Append implements [codec.Message].
func (s *snapshot) Append(b []byte) []byte {
	b = codec.AppendU64(codec.AppendU64(b, s.index), s.term)
	b = codec.AppendU64(appendServers(b, s.servers), s.serversIndex)
	return codec.AppendBytes(b, s.data)
}

// Decode implements [codec.Message].
func (s *snapshot) Decode(r *codec.Reader) {
	s.index, s.term = r.U64(), r.U64()
	s.servers, s.serversIndex = readServers(r), r.U64()
	s.data = r.Bytes(maxChange)
}

// id identifies a snapshot to raft.
func (s *snapshot) id() string { return fmt.Sprintf("%d-%d", s.term, s.index) }

// before reports whether s precedes o in raft's order: by term, then by index.
func (s *snapshot) before(o *snapshot) bool {
	return cmp.Or(cmp.Compare(s.term, o.term), cmp.Compare(s.index, o.index)) < 0
}

func (s *snapshot) meta() *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: s.id(), Index: s.index, Term: s.term,
		Configuration: s.servers, ConfigurationIndex: s.serversIndex, Size: int64(len(s.data)),
	}
}

// load reads the stored snapshot, or returns nil if there is none.
func (s *store) load() (*snapshot, error) {
	b, err := s.get(keySnapshot)
	if b == nil || err != nil {
		return nil, err
	}
	v := new(snapshot)
	if err := codec.Unmarshal(b, v); err != nil {
		return nil, err
	}
	return v, nil
}

// save stores v unless the stored snapshot is later. Raft writes local snapshots and the leader's
// snapshots concurrently, so they can arrive in either order. Raft truncates the log up to each
// snapshot, so the later snapshot must stay on disk. The earlier snapshot stays in memory, because
// raft opens a snapshot from the leader right after writing it.
func (s *store) save(v *snapshot) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	stored, err := s.load()
	switch {
	case err != nil:
		return err
	case stored != nil && v.before(stored):
		s.superseded.Store(v)
		return nil
	}
	s.superseded.Store(stored)
	return s.write(func(b *pebble.Batch) error { return b.Set(keySnapshot, v.Append(nil), nil) })
}

// List implements [raft.SnapshotStore].
func (s *store) List() ([]*raft.SnapshotMeta, error) {
	v, err := s.load()
	if v == nil || err != nil {
		return nil, err
	}
	return []*raft.SnapshotMeta{v.meta()}, nil
}

// Open implements [raft.SnapshotStore].
func (s *store) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	stored, err := s.load()
	if err != nil {
		return nil, nil, err
	}
	for _, v := range []*snapshot{stored, s.superseded.Load()} {
		if v != nil && v.id() == id {
			return v.meta(), io.NopCloser(bytes.NewReader(v.data)), nil
		}
	}
	return nil, nil, foci.Errorf(foci.NotFound, "snapshot %s was replaced by a later one", id)
}

// Create implements [raft.SnapshotStore].
func (s *store) Create(_ raft.SnapshotVersion, index, term uint64, servers raft.Configuration, serversIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &sink{to: s, v: snapshot{index: index, term: term, servers: servers, serversIndex: serversIndex}}, nil
}

// sink collects a snapshot and stores it when it is closed.
type sink struct {
	to   *store
	v    snapshot
	done bool // done reports whether the sink was stored or canceled.
}

// Write implements [io.Writer].
func (s *sink) Write(p []byte) (int, error) {
	if len(s.v.data)+len(p) > maxChange {
		return 0, foci.Errorf(foci.TooLarge, "the snapshot exceeds %d bytes", maxChange)
	}
	s.v.data = append(s.v.data, p...)
	return len(p), nil
}

// Close implements [io.Closer]. Raft closes a sink a second time after the state machine has closed it.
func (s *sink) Close() error {
	if s.done {
		return nil
	}
	err := s.to.save(&s.v)
	s.done = err == nil
	return err
}

// ID implements [raft.SnapshotSink].
func (s *sink) ID() string { return s.v.id() }

// Cancel implements [raft.SnapshotSink].
func (s *sink) Cancel() error {
	s.done = true
	return nil
}
