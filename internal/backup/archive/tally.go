package archive

import (
	"bytes"
	"maps"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Counts summarizes the contents of a file or a backup.
type Counts struct {
	Objects uint64 `json:"objects"` // removed ones included
	Live    uint64 `json:"live"`    // objects that have content
	Records uint64 `json:"records"` // transactions of objects
	Chunks  uint64 `json:"chunks"`  // chunks of large objects
	Bytes   uint64 `json:"bytes"`   // total payload size
	// Shared counts the chunks that were saved with a copy of the object that uploaded them. The backup
	// may hold such a chunk several times.
	Shared uint64 `json:"shared,omitempty"`
}

// Add adds the counts in o to the receiver.
func (c *Counts) Add(o *Counts) {
	c.Objects += o.Objects
	c.Live += o.Live
	c.Records += o.Records
	c.Chunks += o.Chunks
	c.Bytes += o.Bytes
	c.Shared += o.Shared
}

// tally counts the records of a file and rejects records that are out of order.
type tally struct {
	counts Counts
	first  uint64

	object  foci.ID
	version foci.Version        // latest version read of the current object
	state   record.ReplicaState // replica state of the current object so far

	current    map[foci.UploadID]upload // uploads that the current object references or may reference
	unassigned map[foci.UploadID]upload // chunks since the last object record, which may belong to the next object
}

// maxUploads bounds the memory that reading a file can take. No valid object has more uploads.
const maxUploads = foci.MaxAppends

// upload tracks the chunks of one upload that have been counted so far.
type upload struct {
	chunks  uint32
	size    uint64
	version foci.Version
	key     string // the key that uploaded the chunks
}

func newTally(first uint64) *tally {
	return &tally{first: first, current: map[foci.UploadID]upload{}, unassigned: map[foci.UploadID]upload{}}
}

// add counts a record that has already passed Record.Check.
func (t *tally) add(r *record.Record) error {
	if r.Op == record.OpChunk {
		return t.chunk(r)
	}
	var manifests record.ManifestList
	if r.Manifest {
		var err error
		if manifests, err = record.DecodeManifestList(r.Payload); err != nil {
			return err
		}
	}
	for _, u := range t.unassigned {
		if u.key != r.Name.Key {
			t.counts.Shared += uint64(u.chunks)
		}
	}
	if r.ID != t.object || t.version.IsZero() {
		if r.ID.Prefix() < t.first || !t.version.IsZero() && bytes.Compare(r.ID[:], t.object[:]) <= 0 {
			return foci.Errorf(foci.Corrupt, "object %v is out of order", r.Name)
		}
		t.finish()
		for i := range manifests { // A copy may share the chunks of the object before it.
			if u, ok := t.current[manifests[i].Upload]; ok {
				t.unassigned[manifests[i].Upload] = u
			}
		}
		t.current, t.unassigned = t.unassigned, t.current
		clear(t.unassigned)
		t.object, t.version = r.ID, foci.Version{}
		t.counts.Objects++
	}
	maps.Copy(t.current, t.unassigned)
	clear(t.unassigned)
	if !t.version.Less(r.Version) {
		return foci.Errorf(foci.Corrupt, "version %v of %v is out of order", r.Version, r.Name)
	}
	for i := range manifests {
		if !t.has(&manifests[i]) {
			return foci.Errorf(foci.Corrupt, "version %v of %v references chunks that are missing from the file", r.Version, r.Name)
		}
	}
	t.version = r.Version
	if r.Op.IsBase() {
		t.state = record.ReplicaState{Base: r.Version, BaseOp: r.Op}
	}
	t.state.Include(&r.Entry)
	t.counts.Records++
	t.counts.Bytes += uint64(r.Length)
	return nil
}

func (t *tally) chunk(r *record.Record) error {
	var m record.ChunkMeta
	if err := codec.Unmarshal(r.Meta, &m); err != nil {
		return err
	}
	if len(t.current)+len(t.unassigned) > maxUploads {
		return foci.Errorf(foci.TooLarge, "%v has over %d uploads", r.Name, maxUploads)
	}
	all := t.unassigned
	if _, ok := t.current[m.Upload]; ok {
		all = t.current
	}
	u := all[m.Upload]
	if m.Index != u.chunks || u.chunks > 0 && u.version != r.Version {
		return foci.Errorf(foci.Corrupt, "chunk %d of %v is out of order", m.Index, r.Name)
	}
	all[m.Upload] = upload{chunks: u.chunks + 1, size: u.size + r.Size, version: r.Version, key: r.Name.Key}
	t.counts.Chunks++
	t.counts.Bytes += uint64(r.Length)
	return nil
}

func (t *tally) has(m *record.Manifest) bool {
	u := t.current[m.Upload]
	return int(u.chunks) == m.Chunks() && u.size == m.Size && u.version == m.Version
}

// finish ends the tally of the current object.
func (t *tally) finish() {
	if !t.version.IsZero() && t.state.Exists() {
		t.counts.Live++
	}
	t.state = record.ReplicaState{}
}
