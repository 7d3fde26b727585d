package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxBuckets is the maximum number of names in one response to Buckets.
const MaxBuckets = 1024

// Buckets asks one backend for the sorted names of the buckets in which it has
// a key or a tombstone. The response includes only buckets that the requester
// may read.
type Buckets struct {
	Target
	After string // exclusive; "" = from the beginning
}

// Append appends the binary encoding to b.
func (q *Buckets) Append(b []byte) []byte { return codec.AppendString(q.append(b), q.After) }

// Decode reads the encoding that Append writes.
func (q *Buckets) Decode(r *codec.Reader) {
	q.decode(r)
	q.After = r.String(foci.MaxBucketLen)
}

// About returns zero, because the request addresses a whole backend.
func (q *Buckets) About() foci.ID { return foci.ID{} }

// BucketsReply is the response to Buckets.
type BucketsReply struct {
	Epoch foci.Epoch
	Names []string
	Next  string // Next is the After value for the next page, or empty on the last page.
}

// Append appends the binary encoding to b.
func (a *BucketsReply) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendU64(b, uint64(a.Epoch)), uint32(len(a.Names)))
	for _, n := range a.Names {
		b = codec.AppendString(b, n)
	}
	return codec.AppendString(b, a.Next)
}

// Decode reads the encoding that Append writes.
func (a *BucketsReply) Decode(r *codec.Reader) {
	a.Epoch = foci.Epoch(r.U64())
	a.Names = make([]string, r.Count(MaxBuckets, 4))
	for i := range a.Names {
		a.Names[i] = r.String(foci.MaxBucketLen)
	}
	a.Next = r.String(foci.MaxBucketLen)
}
