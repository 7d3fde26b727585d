package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxBuckets is the maximum number of names in one response to Buckets.
const MaxBuckets = 1024

// Buckets asks one backend for the sorted names of the buckets in which it has an object. The response includes only
// buckets that the requester may read.
type Buckets struct {
	Target
	After  string // exclusive; "" = from the beginning
	Prefix string
	// Partial lets a backend respond even while it is merging token ranges from other replicas. For those ranges, the
	// requester does not count the response toward a quorum.
	Partial bool
}

// Append appends the binary encoding to b.
func (q *Buckets) Append(b []byte) []byte {
	return codec.AppendBool(codec.AppendString(codec.AppendString(q.append(b), q.After), q.Prefix), q.Partial)
}

// Decode reads the encoding that Append writes.
func (q *Buckets) Decode(r *codec.Reader) {
	*q = Buckets{}
	q.decode(r)
	q.After = r.String(foci.MaxBucketLen)
	if r.More() {
		q.Prefix, q.Partial = r.String(foci.MaxBucketLen), r.Bool()
	}
}

// About returns zero, because the request addresses a whole backend.
func (q *Buckets) About() foci.ID { return foci.ID{} }

// BucketsReply is the response to Buckets.
type BucketsReply struct {
	Epoch foci.Epoch
	Names []string
	Next  string // Next is the After value for the next page, or empty on the last page.
	// HasLegacy reports that a requested bucket has a versioning setting from release 0.3.0 on this backend. A
	// tombstone of such a setting counts too. It is false unless the requester may read those records.
	HasLegacy bool
	// Markers has the backend's bucket markers within the page's range, for the buckets that the requester may read. It
	// is empty for an administrator, who reads the markers directly.
	Markers []BucketMarker
}

// BucketMarker is a replica's state of the record that keeps an empty bucket in existence.
type BucketMarker struct {
	Name    string
	Version foci.Version
	Exists  bool // Exists is false if the record was removed.
}

// Append appends the binary encoding to b.
func (a *BucketsReply) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendU64(b, uint64(a.Epoch)), uint32(len(a.Names)))
	for _, n := range a.Names {
		b = codec.AppendString(b, n)
	}
	b = codec.AppendBool(codec.AppendString(b, a.Next), a.HasLegacy)
	if len(a.Markers) == 0 {
		return b
	}
	b = codec.AppendU32(b, uint32(len(a.Markers)))
	for _, m := range a.Markers {
		b = codec.AppendBool(codec.AppendVersion(codec.AppendString(b, m.Name), m.Version), m.Exists)
	}
	return b
}

// Decode reads the encoding that Append writes.
func (a *BucketsReply) Decode(r *codec.Reader) {
	a.Epoch = foci.Epoch(r.U64())
	a.Names = make([]string, r.Count(MaxBuckets, 4))
	for i := range a.Names {
		a.Names[i] = r.String(foci.MaxBucketLen)
	}
	a.Next, a.HasLegacy = r.String(foci.MaxBucketLen), r.Bool()
	if a.Markers = nil; !r.More() {
		return
	}
	for range r.Count(MaxBuckets, 4) {
		a.Markers = append(a.Markers, BucketMarker{Name: r.String(foci.MaxBucketLen), Version: r.Version(), Exists: r.Bool()})
	}
}
