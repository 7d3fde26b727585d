package keeper

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// FirstIndex implements [raft.LogStore].
func (s *store) FirstIndex() (uint64, error) { return s.edgeIndex((*pebble.Iterator).First) }

// LastIndex implements [raft.LogStore].
func (s *store) LastIndex() (uint64, error) { return s.edgeIndex((*pebble.Iterator).Last) }

// edgeIndex returns the index of the entry that seek finds, or 0 if there is none.
func (s *store) edgeIndex(seek func(*pebble.Iterator) bool) (uint64, error) {
	s.reading.RLock()
	defer s.reading.RUnlock()
	if s.closed {
		return 0, raft.ErrRaftShutdown
	}
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: keyLog, UpperBound: []byte("log0")})
	if err != nil {
		return 0, err
	}
	var index uint64
	if seek(it) {
		index = binary.BigEndian.Uint64(it.Key()[len(keyLog):])
	}
	return index, it.Close() // Close returns the error of seek, too
}

// GetLog implements [raft.LogStore].
func (s *store) GetLog(index uint64, entry *raft.Log) error {
	b, err := s.get(logKey(index))
	if err != nil {
		return err
	}
	if b == nil {
		return raft.ErrLogNotFound
	}
	r := codec.NewReader(b)
	*entry = raft.Log{Index: index, Term: r.U64(), Type: raft.LogType(r.U8()), Data: r.Bytes(maxChange)}
	if r.Bad() {
		return foci.Errorf(foci.Corrupt, "entry %d of the keeper's log is damaged", index)
	}
	return nil
}

// StoreLog implements [raft.LogStore].
func (s *store) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements [raft.LogStore]: it stores all entries or none.
func (s *store) StoreLogs(entries []*raft.Log) error {
	return s.write(func(b *pebble.Batch) error { return putLogs(b, entries) })
}

func putLogs(b *pebble.Batch, entries []*raft.Log) error {
	for _, e := range entries {
		v := append(codec.AppendU64(make([]byte, 0, 16+len(e.Data)), e.Term), byte(e.Type))
		if err := b.Set(logKey(e.Index), codec.AppendBytes(v, e.Data), nil); err != nil {
			return err
		}
	}
	return nil
}

// DeleteRange implements [raft.LogStore].
func (s *store) DeleteRange(first, last uint64) error {
	return s.write(func(b *pebble.Batch) error { return b.DeleteRange(logKey(first), logKey(last+1), nil) })
}

// currentTerm is the key under which Raft stores the term. [raft.BootstrapCluster] also sets this key.
const currentTerm = "CurrentTerm"

func valueKey(key []byte) []byte { return append(keyValue[:len(keyValue):len(keyValue)], key...) }

// Set implements [raft.StableStore].
func (s *store) Set(key, value []byte) error {
	return s.write(func(b *pebble.Batch) error { return b.Set(valueKey(key), value, nil) })
}

// Get implements [raft.StableStore].
func (s *store) Get(key []byte) ([]byte, error) { return s.get(valueKey(key)) }

// SetUint64 implements [raft.StableStore].
func (s *store) SetUint64(key []byte, value uint64) error {
	return s.Set(key, codec.AppendU64(nil, value))
}

// GetUint64 implements [raft.StableStore].
func (s *store) GetUint64(key []byte) (uint64, error) {
	b, err := s.Get(key)
	if err != nil || len(b) != 8 {
		return 0, err
	}
	return binary.LittleEndian.Uint64(b), nil
}

// bootstrap initializes the store for a new Raft cluster in one commit. The layout precedes the membership. Other
// servers receive one entry at a time and cannot start an election without the membership, so every leader has a layout.
func (s *store) bootstrap(servers raft.Configuration, first *change) error {
	return s.write(func(b *pebble.Batch) error {
		if err := b.Set(valueKey([]byte(currentTerm)), codec.AppendU64(nil, 1), nil); err != nil {
			return err
		}
		return putLogs(b, []*raft.Log{
			{Index: 1, Term: 1, Type: raft.LogCommand, Data: first.Append(nil)},
			{Index: 2, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(servers)},
		})
	})
}

// empty reports whether the store has neither a log nor a snapshot.
func (s *store) empty() (bool, error) {
	last, err := s.LastIndex()
	if err != nil || last > 0 {
		return false, err
	}
	snapshot, err := s.get(keySnapshot)
	return snapshot == nil, err
}
