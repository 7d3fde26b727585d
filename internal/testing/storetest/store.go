// Package storetest is the conformance suite that every implementation of a backend's record
// store must pass.
package storetest

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Store is the interface of the store under test.
type Store interface {
	Put(s *wire.Store, done func(dup bool, err error))
	Query(id foci.ID, inline uint32) (record.ReplicaState, *record.Record, error)
	Have(id foci.ID, v foci.Version, h record.Hash, sent record.Shard) (wire.HaveState, error)
	Fetch(f *wire.Fetch, dst []byte) (wire.FetchReply, []byte, error)
	List(l *wire.List) (wire.ListReply, error)
	Scan(from, to foci.ID, fn func(id foci.ID, v record.ReplicaState) bool) error
	Watermark(id foci.ID) record.Watermark
	RaiseWatermark(from, to uint64, v foci.Version) error
	Epoch() foci.Epoch
	Adopt(e foci.Epoch, since func(prefix uint64) foci.Epoch) error
	Close() error
}

// Now is the time that the clock of a store under test must return.
const Now = int64(1_000_000_000_000_000_000)

// Patience is how long a test waits for an acknowledgement or a scrub. Only a failing test waits this long.
const Patience = 2 * time.Minute

// Record returns a record for the object bucket/key, whose version has the given timestamp.
func Record(op record.Op, key string, timestamp int64, payload, meta []byte) record.Record {
	n := foci.Name{Bucket: "bucket", Key: key}
	r := record.Record{ID: foci.ObjectID(n), Name: n, Meta: meta, Payload: payload}
	r.Version, r.Op, r.Size = foci.Version{Time: timestamp, Nonce: uint64(timestamp)*7 + 1}, op, uint64(len(payload))
	r.Seal()
	return r
}

// VoidMeta returns the metadata of a record that voids the version with the given timestamp.
func VoidMeta(timestamp int64, above bool) []byte {
	return (&record.Void{Version: foci.Version{Time: timestamp, Nonce: uint64(timestamp)*7 + 1}, Above: above}).Append(nil)
}

// Chunk returns the record for one chunk of an upload.
func Chunk(upload byte, index uint32, timestamp int64, payload []byte) record.Record {
	r := Record(record.OpChunk, fmt.Sprintf("upload-%d", upload), timestamp, payload, nil)
	r.ID = foci.ChunkID("bucket", foci.UploadID{upload}, index)
	return r
}

// Adopt makes the store reject all requests from epochs earlier than e.
func Adopt(s Store, e foci.Epoch) error {
	return s.Adopt(e, func(uint64) foci.Epoch { return e })
}

// Put stores one record at the store's current epoch and waits for the result.
func Put(s Store, r record.Record) (dup bool, err error) {
	return PutStore(s, &wire.Store{Target: wire.Target{Epoch: s.Epoch()}, Record: r})
}

// PutStore sends a Store request to the store and waits for the result.
func PutStore(s Store, req *wire.Store) (dup bool, err error) {
	type outcome struct {
		dup bool
		err error
	}
	ended := make(chan outcome, 1)
	s.Put(req, func(dup bool, err error) { ended <- outcome{dup, err} })
	select {
	case o := <-ended:
		return o.dup, o.err
	case <-time.After(Patience):
		return false, foci.Errorf(foci.Internal, "no acknowledgement within %v", Patience)
	}
}

// Model holds the expected contents of a store.
type Model struct {
	mu   sync.Mutex
	Logs map[foci.ID]*object.Log
	Name map[foci.ID]foci.Name // names of objects; chunks have no entry

	// Forgets reports whether the store may have dropped records older than an object's base.
	Forgets bool
}

// NewModel returns an empty model.
func NewModel() *Model {
	return &Model{Logs: make(map[foci.ID]*object.Log), Name: make(map[foci.ID]foci.Name)}
}

// Add adds a record, as a store would.
func (m *Model) Add(r record.Record) (dup bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.Logs[r.ID]
	if l == nil {
		l = new(object.Log)
		m.Logs[r.ID] = l
		if r.Op != record.OpChunk {
			m.Name[r.ID] = r.Name
		}
	}
	return l.Add(r)
}

// old reports whether a version is older than its object's base, and may therefore have been
// dropped.
func (m *Model) old(id foci.ID, v foci.Version) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.Logs[id]
	return m.Forgets && l != nil && v.Less(l.ReplicaState().Base)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Drop removes a transaction, as compaction does with history.
func (m *Model) Drop(id foci.ID, v foci.Version) {
	m.mu.Lock()
	defer m.mu.Unlock()
	rest := new(object.Log)
	for _, r := range m.Logs[id].From(foci.Version{}) {
		if r.Version != v {
			_, _ = rest.Add(r) // cannot fail, because the record comes from a valid log
		}
	}
	m.Logs[id] = rest
}
