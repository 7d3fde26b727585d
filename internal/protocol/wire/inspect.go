package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Inspect asks in which form a replica holds a record. Only a replica that is in sync responds. If the target names a
// backend, that backend may be a former owner of the ID.
type Inspect struct {
	Target
	ID      foci.ID
	Version foci.Version
	Sum     bool // Sum asks for the checksum of a shard, which the replica has to read from its disk.
	Scope
}

// Append appends the binary encoding to b.
func (q *Inspect) Append(b []byte) []byte {
	b = codec.AppendVersion(append(q.append(b), q.ID[:]...), q.Version)
	return q.appendScope(codec.AppendBool(b, q.Sum))
}

// Decode reads the encoding that Append writes.
func (q *Inspect) Decode(r *codec.Reader) {
	q.decode(r)
	r.Fixed(q.ID[:])
	q.Version, q.Sum = r.Version(), r.Bool()
	q.decodeScope(r)
}

// About returns the ID of the object or chunk.
func (q *Inspect) About() foci.ID { return q.ID }

func (q *Inspect) needs() Need { return q.reads(q.ID) }

// Inspected is the response to Inspect. It describes only durable records.
type Inspected struct {
	Epoch    foci.Epoch
	Held     bool         // Held reports whether the replica has the record in any form.
	Damaged  bool         // Damaged reports that the replica knows that the record is unreadable.
	Replaced bool         // Replaced reports that the replica's base is newer than the record.
	Unknown  bool         // Unknown reports that the replica has no record at all with this ID.
	Shard    record.Shard // Shard is the form of the record.
	Hash     record.Hash  // Hash is the record's hash.
	Sum      record.Hash  // Sum is the checksum of a shard, if it was requested.
}

// Append appends the binary encoding to b.
func (a *Inspected) Append(b []byte) []byte {
	b = codec.AppendU64(b, uint64(a.Epoch))
	for _, flag := range [...]bool{a.Held, a.Damaged, a.Replaced, a.Unknown} {
		b = codec.AppendBool(b, flag)
	}
	return append(append(a.Shard.Append(b), a.Hash[:]...), a.Sum[:]...)
}

// Decode reads the encoding that Append writes.
func (a *Inspected) Decode(r *codec.Reader) {
	a.Epoch = foci.Epoch(r.U64())
	a.Held, a.Damaged, a.Replaced, a.Unknown = r.Bool(), r.Bool(), r.Bool(), r.Bool()
	a.Shard.Decode(r)
	r.Fixed(a.Hash[:])
	r.Fixed(a.Sum[:])
}
