package node

import (
	"bytes"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// The limits of [polledRecords].
const (
	maxPolledRecord = 16 << 10
	maxPolledBytes  = 4 << 20
	polledOverhead  = 512 // polledOverhead estimates the memory of an entry without its metadata and payload.
)

// polledRecords caches the small records of the reserved buckets on a server whose disks may sleep. Jobs, alerts and the
// metrics poll those records. The page cache is not enough: the kernel evicts a page that is read only once a minute, and
// a read may choose a replica whose page was never cached.
//
// An entry serves every replica whose index shows the same content, so the cache needs no invalidation. A hit reads no
// log, so only a scrub finds damage in a cached record. The zero value is empty, and safe for concurrent use.
type polledRecords struct {
	mu      sync.Mutex
	entries map[polledKey]polledRecord // guarded by mu
	added   int                        // added counts the bytes that were added since the entries map was last cleared. It is guarded by mu.
}

type polledKey struct {
	id     foci.ID
	isStat bool // isStat reports that the record has no payload.
}

type polledRecord struct {
	state  record.ReplicaState
	record *record.Record
}

// find returns a copy of the cached record and the replica's state, or nil. It calls stateOf only if it has an entry for the key.
func (c *polledRecords) find(key polledKey, stateOf func(foci.ID) (record.ReplicaState, error)) (record.ReplicaState, *record.Record) {
	c.mu.Lock()
	cached, ok := c.entries[key]
	c.mu.Unlock()
	if !ok {
		return record.ReplicaState{}, nil
	}
	state, err := stateOf(key.id)
	if err != nil || !state.Same(&cached.state) {
		return record.ReplicaState{}, nil
	}
	return state, cloneRecord(cached.record)
}

// add caches a copy of rec if rec is small, plain, in a reserved bucket, and the object's only content record.
func (c *polledRecords) add(key polledKey, state *record.ReplicaState, rec *record.Record) {
	size := len(rec.Meta) + len(rec.Payload)
	isPlain := len(rec.Encryption) == 0 && !rec.IsCompressed() && !rec.Manifest
	if !rights.IsReserved(rec.Name.Bucket) || state.Count != 1 || rec.Version != state.Base || !isPlain || size > maxPolledRecord {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.added += size + polledOverhead
	if c.entries == nil || c.added > maxPolledBytes {
		c.entries, c.added = map[polledKey]polledRecord{}, size+polledOverhead
	}
	c.entries[key] = polledRecord{*state, cloneRecord(rec)}
}

func cloneRecord(rec *record.Record) *record.Record {
	clone := *rec
	clone.Meta, clone.Payload = bytes.Clone(rec.Meta), bytes.Clone(rec.Payload)
	return &clone
}

// lookUpPolled is like [lookUp], but uses [polledRecords] while the disks may sleep.
func (rs *replicaService) lookUpPolled(in *mesh.Incoming, b *store.Backend, id foci.ID, m *wire.Query) (record.ReplicaState, *record.Record, record.Encryption, error) {
	key := polledKey{id, m.For == wire.ForStat}
	readsRecord := key.isStat || m.Inline > 0 && !m.Writes()
	if !readsRecord || !rs.maySleep() {
		return lookUp(in, b, id, m)
	}
	if state, rec := rs.polled.find(key, b.ReplicaState); rec != nil && (key.isStat || rec.Length <= m.Inline) {
		return state, rec, "", nil
	}
	state, rec, inherited, err := lookUp(in, b, id, m)
	if err == nil && rec != nil {
		rs.polled.add(key, &state, rec)
	}
	return state, rec, inherited, err
}

// fetchPolled responds to the node's own fetch of a cached record's metadata or complete content, and reports whether it
// has responded. A reader sends such a fetch if the version response with the content is late.
func (rs *replicaService) fetchPolled(in *mesh.Incoming, b *store.Backend, m *wire.Fetch) bool {
	if in.From.Node != rs.self || m.From != m.To || m.Offset != 0 || m.Mode == wire.FetchStored || !rs.maySleep() {
		return false
	}
	_, rec := rs.polled.find(polledKey{id: m.ID}, b.ReplicaState)
	if rec == nil && m.MaxBytes == 0 {
		_, rec = rs.polled.find(polledKey{id: m.ID, isStat: true}, b.ReplicaState)
	}
	if rec == nil || rec.Version != m.From || m.MaxBytes > 0 && m.MaxBytes < rec.Length {
		return false
	}
	if m.MaxBytes == 0 {
		rec.Payload = nil
	}
	entry := wire.FetchedEntry{Entry: rec.Entry, Bytes: uint32(len(rec.Payload)), Meta: rec.Meta}
	in.Reply((&wire.FetchReply{Epoch: m.Epoch, Name: rec.Name, Entries: []wire.FetchedEntry{entry}}).Append(nil), rec.Payload)
	return true
}
