package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// The limits of a [HandoffState].
const (
	MaxAhead       = 4096
	MaxUnconfirmed = 4096
)

// HandoffState is sent during a range transfer. It holds the compare-and-set
// promises of the old owner, which the new owner must honor.
type HandoffState struct {
	// Promised is a lower bound: the old owner rejects records with an older version. The bound applies to all objects
	// except those that the Ahead field lists.
	Promised foci.Version
	// Ahead and Doubts are sent only in response to a request for the checksum of the whole ring.
	Ahead  []Ahead            // sorted by ID
	Doubts []UnconfirmedRange // sorted and disjoint
}

// Ahead is a promise for one object whose ballot time is far ahead of the clocks.
type Ahead struct {
	ID     foci.ID
	Ballot foci.Version
}

// UnconfirmedRange is a token range with unconfirmed records: a backend took the range over from previous owners that
// had diverged. For the records whose version is at most the Until field, it is unknown whether they took effect.
type UnconfirmedRange struct {
	TokenRange
	Until foci.Version
}

// IsNone reports whether the old owner has promised nothing.
func (q *HandoffState) IsNone() bool { return q.Promised.IsZero() && len(q.Ahead) == 0 }

func (q *HandoffState) append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendVersion(b, q.Promised), uint32(len(q.Ahead)))
	for i := range q.Ahead {
		b = codec.AppendVersion(append(b, q.Ahead[i].ID[:]...), q.Ahead[i].Ballot)
	}
	return AppendUnconfirmed(b, q.Doubts)
}

func (q *HandoffState) decode(r *codec.Reader) {
	*q = HandoffState{}
	if r.More() {
		q.Promised = r.Version()
	}
	if !r.More() {
		return
	}
	q.Ahead = make([]Ahead, r.Count(MaxAhead, len(foci.ID{})+16))
	for i := range q.Ahead {
		r.Fixed(q.Ahead[i].ID[:])
		q.Ahead[i].Ballot = r.Version()
	}
	q.Doubts = DecodeUnconfirmed(r)
}

// AppendUnconfirmed appends the encoding of a list of [UnconfirmedRange] values to b.
func AppendUnconfirmed(b []byte, all []UnconfirmedRange) []byte {
	b = codec.AppendU32(b, uint32(len(all)))
	for i := range all {
		b = codec.AppendVersion(codec.AppendU64(codec.AppendU64(b, all[i].First), all[i].Last), all[i].Until)
	}
	return b
}

// DecodeUnconfirmed reads a list written by [AppendUnconfirmed].
func DecodeUnconfirmed(r *codec.Reader) []UnconfirmedRange {
	all := make([]UnconfirmedRange, r.Count(MaxUnconfirmed, 32))
	for i := range all {
		d := &all[i]
		d.First, d.Last, d.Until = r.U64(), r.U64(), r.Version()
		if d.First > d.Last || i > 0 && d.First <= all[i-1].Last {
			r.Fail()
		}
	}
	return all
}
