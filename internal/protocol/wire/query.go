package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// MaxInline is the maximum content in a query response. It equals the default
// stream window, so the content can be sent without waiting for credit.
const MaxInline = 256 << 10

// Query asks for a replica's state of an object. The response includes the
// content if that is a single record of at most Inline bytes.
type Query struct {
	Target
	ID     foci.ID
	Inline uint32
	Scope
	For Purpose
	// Appends reports that the write is an append, which needs [QueryReply.Encryption]. It is omitted
	// from the encoding when false.
	Appends bool
}

// Purpose is the reason for a query.
type Purpose uint8

// These are the purposes of a query.
const (
	Unsaid   Purpose = 0 // a query without a purpose probably precedes a write if Inline is 0
	ForRead  Purpose = 1
	ForWrite Purpose = 2 // the first phase of a write; the object probably does not exist yet
	ForStat  Purpose = 3 // metadata only, regardless of Inline
)

// Writes reports whether the query is the first phase of a write.
func (q *Query) Writes() bool {
	return q.For == ForWrite || q.For == Unsaid && q.Inline == 0
}

// Append appends the binary encoding to b.
func (q *Query) Append(b []byte) []byte {
	b = append(q.append(b), q.ID[:]...)
	if b = append(q.appendScope(codec.AppendU32(b, q.Inline)), byte(q.For)); q.Appends {
		b = codec.AppendBool(b, true)
	}
	return b
}

// Decode reads the encoding that Append writes.
func (q *Query) Decode(r *codec.Reader) {
	q.decode(r)
	r.Fixed(q.ID[:])
	q.Inline = min(r.U32(), MaxInline)
	q.decodeScope(r)
	q.For = Unsaid
	if r.More() {
		q.For = Purpose(r.U8())
	}
	q.Appends = readOptional(r)
}

// readOptional reads a flag at the end of a message. A flag that is missing or has an unknown value is false.
func readOptional(r *codec.Reader) bool { return r.More() && r.U8() == 1 }

// QueryReply carries the replica's state and clock. If Inline is set, it also
// carries the object's single record, with the payload as the body.
type QueryReply struct {
	Epoch        foci.Epoch
	Clock        int64
	ReplicaState record.ReplicaState
	Inline       bool
	Entry        record.Entry // when Inline or Stat
	Meta         []byte       // when Inline or Stat

	// Stat reports that Entry and Meta describe the base record and that there is
	// no body. It is set only in response to ForStat.
	Stat bool

	Promises

	// Encryption is the encryption label that an append to the object inherits. It is set only in response to a
	// query with Appends, and is omitted from the encoding when zero.
	Encryption record.Encryption
}

// Promises is the compare-and-set part of a replica's state.
type Promises struct {
	// Promised is the version below which the replica rejects records of the
	// object.
	Promised foci.Version
	// Inherited is zero unless the replica took records over from previous owners that had diverged. The records up to
	// this version came from those owners. A previous owner that is gone may have promised to reject these records; see
	// [UnconfirmedRange].
	Inherited foci.Version
}

// IsUnconfirmed reports whether the object's content, which starts at the given base version, includes records that the
// replica inherited from diverged owners. If so, the replica does not count toward a quorum for that content until the
// content is confirmed.
func (p *Promises) IsUnconfirmed(base foci.Version) bool {
	return !p.Inherited.IsZero() && !p.Inherited.Less(base)
}

func (p *Promises) append(b []byte) []byte {
	return codec.AppendVersion(codec.AppendVersion(b, p.Promised), p.Inherited)
}

func (p *Promises) decode(r *codec.Reader) {
	p.Promised, p.Inherited = r.Version(), r.Version()
}

// Append appends the binary encoding to b.
func (q *QueryReply) Append(b []byte) []byte {
	b = codec.AppendU64(codec.AppendU64(b, uint64(q.Epoch)), uint64(q.Clock))
	b = codec.AppendBool(q.ReplicaState.Append(b), q.Inline)
	if q.Inline {
		b = codec.AppendBytes(q.Entry.Append(b), q.Meta)
	}
	if b = codec.AppendBool(b, q.Stat); q.Stat && !q.Inline {
		b = codec.AppendBytes(q.Entry.Append(b), q.Meta)
	}
	promises := q.Promises != Promises{}
	if b = codec.AppendBool(b, promises); promises {
		b = q.Promises.append(b)
	}
	if q.Encryption != "" {
		b = q.Encryption.Append(codec.AppendBool(b, true))
	}
	return b
}

// Decode reads the encoding that Append writes.
func (q *QueryReply) Decode(r *codec.Reader) {
	q.Epoch = foci.Epoch(r.U64())
	q.Clock = r.I64()
	q.ReplicaState.Decode(r)
	if q.Inline = r.Bool(); q.Inline {
		q.decodeEntry(r)
	}
	q.Stat = false
	if r.More() {
		if q.Stat = r.Bool(); q.Stat && !q.Inline {
			q.decodeEntry(r)
		}
	}
	if q.Promises = (Promises{}); r.More() && r.Bool() {
		q.Promises.decode(r)
	}
	if q.Encryption = ""; readOptional(r) {
		q.Encryption.Decode(r)
	}
}

// Seen returns the newest version that the replica reported. A new change must use a higher
// version.
func (q *QueryReply) Seen() foci.Version {
	if v := q.ReplicaState.Seen(); !v.Less(q.Promised) {
		return v
	}
	return q.Promised
}

func (q *QueryReply) decodeEntry(r *codec.Reader) {
	q.Entry.Decode(r)
	q.Meta = r.Bytes(foci.MaxMetaLen)
}

// About returns the ID of the object or chunk.
func (q *Query) About() foci.ID { return q.ID }

func (q *Query) needs() Need {
	n := q.reads(q.ID)
	if q.Inline == 0 && q.Writes() {
		// A write starts with a query, because its version must exceed the current one.
		// A client with only write permission may therefore learn an object's existence
		// and size.
		n.Or = rights.Write
	}
	return n
}
