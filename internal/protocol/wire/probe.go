package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxProbed is the maximum number of IDs, and of prefixes, in one Probe.
const MaxProbed = 64

// Probe asks one backend, for each given object and each given key prefix, whether the backend has any matching record.
// Tombstones count as records. One Probe replaces many reads of objects that rarely exist. The response is [Verdicts],
// with one entry for each ID and then one for each prefix.
type Probe struct {
	Target
	Bucket   string
	IDs      []foci.ID
	Prefixes []string
	// Partial lets a backend respond even while it is merging token ranges from other replicas. For those ranges, the
	// requester does not count the response toward a quorum.
	Partial bool
}

// Append appends the binary encoding to b.
func (q *Probe) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendString(q.append(b), q.Bucket), uint32(len(q.IDs)))
	for i := range q.IDs {
		b = append(b, q.IDs[i][:]...)
	}
	b = codec.AppendU32(b, uint32(len(q.Prefixes)))
	for _, prefix := range q.Prefixes {
		b = codec.AppendString(b, prefix)
	}
	return codec.AppendBool(b, q.Partial)
}

// Decode reads the encoding that Append writes.
func (q *Probe) Decode(r *codec.Reader) {
	q.decode(r)
	q.Bucket = r.String(foci.MaxBucketLen)
	q.IDs = make([]foci.ID, r.Count(MaxProbed, len(foci.ID{})))
	for i := range q.IDs {
		r.Fixed(q.IDs[i][:])
	}
	q.Prefixes = make([]string, r.Count(MaxProbed, 4))
	for i := range q.Prefixes {
		q.Prefixes[i] = r.String(foci.MaxKeyLen)
	}
	q.Partial = r.Bool()
}

// About returns zero, because the request addresses a whole backend.
func (q *Probe) About() foci.ID { return foci.ID{} }
