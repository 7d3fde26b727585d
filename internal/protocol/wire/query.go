package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// MaxInline is the most content that a query's answer may carry: a window of a stream, so that
// all of it is sent without waiting for credit.
const MaxInline = 256 << 10

// Query asks for a vote, and for the content with it when it is one record of
// at most Inline bytes.
type Query struct {
	Target
	ID     foci.ID
	Inline uint32
	Scope
	For Purpose
}

// Purpose says what a vote is for.
type Purpose uint8

// The purposes of a query.
const (
	Unsaid   Purpose = 0 // by an earlier build: without content, most likely for a write
	ForRead  Purpose = 1
	ForWrite Purpose = 2 // the first half of a write: most likely there is no such object yet
	ForStat  Purpose = 3 // a read of the metadata; the content is not wanted, whatever Inline says
)

// Writes reports whether the vote is for a write.
func (q *Query) Writes() bool {
	return q.For == ForWrite || q.For == Unsaid && q.Inline == 0
}

// Append encodes.
func (q *Query) Append(b []byte) []byte {
	b = append(q.append(b), q.ID[:]...)
	return append(q.appendScope(codec.AppendU32(b, q.Inline)), byte(q.For))
}

// Decode decodes.
func (q *Query) Decode(r *codec.Reader) {
	q.decode(r)
	r.Fixed(q.ID[:])
	q.Inline = min(r.U32(), MaxInline)
	q.decodeScope(r)
	q.For = Unsaid
	if r.More() {
		q.For = Purpose(r.U8())
	}
}

// QueryReply is a vote, the replica's clock, and perhaps the one record that
// makes up the content; its payload is the body.
type QueryReply struct {
	Epoch  foci.Epoch
	Clock  int64
	Vote   record.Vote
	Inline bool
	Entry  record.Entry // when Inline or Stat
	Meta   []byte       // when Inline or Stat

	// Stat: Entry and Meta are those of the vote's base; there is no body. It answers a
	// query ForStat only.
	Stat bool

	Promises
}

// Promises is what compare-and-set adds to a vote.
type Promises struct {
	// Promised: the replica takes no record of the object that is older.
	Promised foci.Version
	// Inherited: records up to this version were taken over from old owners that did not all
	// have the same; zero: there are none. An owner that is gone may have promised to take none
	// of them: see [Doubt].
	Inherited foci.Version
}

// Doubts reports whether some content from a base up is Inherited. Then the replica's vote is
// none for it, until it is confirmed.
func (p *Promises) Doubts(base foci.Version) bool {
	return !p.Inherited.IsZero() && !p.Inherited.Less(base)
}

func (p *Promises) append(b []byte) []byte {
	return codec.AppendVersion(codec.AppendVersion(b, p.Promised), p.Inherited)
}

func (p *Promises) decode(r *codec.Reader) {
	p.Promised, p.Inherited = r.Version(), r.Version()
}

// Append encodes.
func (q *QueryReply) Append(b []byte) []byte {
	b = codec.AppendU64(codec.AppendU64(b, uint64(q.Epoch)), uint64(q.Clock))
	b = codec.AppendBool(q.Vote.Append(b), q.Inline)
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
	return b
}

// Decode decodes.
func (q *QueryReply) Decode(r *codec.Reader) {
	q.Epoch = foci.Epoch(r.U64())
	q.Clock = r.I64()
	q.Vote.Decode(r)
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
}

// Seen is the newest version that a change must be above.
func (q *QueryReply) Seen() foci.Version {
	if v := q.Vote.Seen(); !v.Less(q.Promised) {
		return v
	}
	return q.Promised
}

func (q *QueryReply) decodeEntry(r *codec.Reader) {
	q.Entry.Decode(r)
	q.Meta = r.Bytes(foci.MaxMetaLen)
}

// About is the object or chunk.
func (q *Query) About() foci.ID { return q.ID }

func (q *Query) needs() Need {
	n := q.reads(q.ID)
	if q.Inline == 0 && q.Writes() {
		// A write begins with votes. They say that there is an object, and how
		// much: a client that may write may know, for its version must be above.
		n.Or = rights.Write
	}
	return n
}
