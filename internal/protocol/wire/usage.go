package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Usage asks one backend for its counters of some or all buckets.
type Usage struct {
	Target
	// Buckets names at most MaxBuckets buckets, and the requester needs some right on each. If Buckets
	// is empty, the request selects all buckets on which the requester has a right.
	Buckets []string
	After   string // if Buckets is empty, the name after which the page begins
}

// Append appends the binary encoding to b.
func (q *Usage) Append(b []byte) []byte {
	b = codec.AppendU32(q.append(b), uint32(len(q.Buckets)))
	for _, name := range q.Buckets {
		b = codec.AppendString(b, name)
	}
	return codec.AppendString(b, q.After)
}

// Decode reads the encoding that Append writes.
func (q *Usage) Decode(r *codec.Reader) {
	q.decode(r)
	q.Buckets = make([]string, r.Count(MaxBuckets, 4))
	for i := range q.Buckets {
		q.Buckets[i] = r.String(foci.MaxBucketLen)
	}
	q.After = r.String(foci.MaxBucketLen)
}

// About returns zero, because the request addresses a whole backend.
func (q *Usage) About() foci.ID { return foci.ID{} }

// BucketUsage is a backend's counters of one bucket.
type BucketUsage struct {
	Bucket string
	Usage  record.Usage
}

// UsageReply is the response to Usage. It omits buckets whose counters are all zero.
type UsageReply struct {
	Epoch   foci.Epoch
	Buckets []BucketUsage
	Next    string // Next is the After value for the next page, or empty on the last page.
	// Disk describes the backend's disk. It is zero if the backend cannot measure its disk or runs an
	// older release.
	Disk DiskSpace
}

// DiskSpace is the size of a disk in bytes, without the backend's reserve.
type DiskSpace struct {
	ID          uint64 // ID is equal for the backends that share the disk.
	Total, Free uint64
}

// Append appends the binary encoding to b.
func (a *UsageReply) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendU64(b, uint64(a.Epoch)), uint32(len(a.Buckets)))
	for i := range a.Buckets {
		b = a.Buckets[i].Usage.Append(codec.AppendString(b, a.Buckets[i].Bucket))
	}
	b = codec.AppendString(b, a.Next)
	return codec.AppendU64(codec.AppendU64(codec.AppendU64(b, a.Disk.ID), a.Disk.Total), a.Disk.Free)
}

// Decode reads the encoding that Append writes.
func (a *UsageReply) Decode(r *codec.Reader) {
	a.Epoch = foci.Epoch(r.U64())
	a.Buckets = make([]BucketUsage, r.Count(MaxBuckets, 4+record.UsageSize))
	for i := range a.Buckets {
		a.Buckets[i].Bucket = r.String(foci.MaxBucketLen)
		a.Buckets[i].Usage.Decode(r)
	}
	a.Next = r.String(foci.MaxBucketLen)
	if a.Disk = (DiskSpace{}); r.More() {
		a.Disk = DiskSpace{ID: r.U64(), Total: r.U64(), Free: r.U64()}
	}
}
