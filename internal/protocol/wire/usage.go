package wire

import (
	"slices"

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
	After   string // After is the name after which the page begins. It is ignored if Buckets lists buckets.
	// Forms also asks for [BucketUsage.Forms] and [UsageReply.Damaged]. It is omitted from the encoding when false.
	Forms bool
	// Mode is omitted from the encoding when zero.
	Mode UsageMode
}

// UsageMode defines the meaning of the names in [Usage.Buckets].
type UsageMode uint8

// The modes. All modes but UsageOfBuckets and UsageAllowed need the right to read all buckets. A list of prefixes must be sorted,
// and its prefixes must not overlap.
const (
	// UsageOfBuckets selects the counters of the named buckets.
	UsageOfBuckets UsageMode = iota
	// UsageOfPrefixes selects the counters of the buckets that begin with one of the names.
	UsageOfPrefixes
	// UsageOfMarkers selects the markers of those buckets. Each marker is reported as one object.
	UsageOfMarkers
	// UsageAllowed returns how many objects and bytes one bucket may hold: the quota of its prefix minus the usage of
	// the prefix's other buckets. Zero means no limit.
	UsageAllowed
	// UsageWritten selects the bucket name prefixes that have a quota, if the node has recently seen a write to a
	// bucket with that prefix. It reports no counters, and ignores the names, the backend and the epoch.
	UsageWritten
	// UsageOfNames selects every name under which the backend has a key, a tombstone, a chunk or a marker, including the
	// reserved names. It reports no counters, and needs the admin right.
	UsageOfNames
)

// Append appends the binary encoding to b.
func (q *Usage) Append(b []byte) []byte {
	b = codec.AppendU32(q.append(b), uint32(len(q.Buckets)))
	for _, name := range q.Buckets {
		b = codec.AppendString(b, name)
	}
	b = codec.AppendString(b, q.After)
	if q.Forms || q.Mode != UsageOfBuckets {
		b = codec.AppendBool(b, q.Forms)
	}
	if q.Mode != UsageOfBuckets {
		b = append(codec.AppendBool(b, true), byte(q.Mode))
	}
	return b
}

// Decode reads the encoding that Append writes.
func (q *Usage) Decode(r *codec.Reader) {
	q.decode(r)
	q.Buckets = make([]string, r.Count(MaxBuckets, 4))
	for i := range q.Buckets {
		q.Buckets[i] = r.String(foci.MaxBucketLen)
	}
	q.After = r.String(foci.MaxBucketLen)
	q.Forms, q.Mode = readOptional(r), UsageOfBuckets
	if readOptional(r) {
		q.Mode = UsageMode(r.U8())
	}
	if q.Mode > UsageOfNames {
		r.Fail()
	}
}

// About returns zero, because the request addresses a whole backend.
func (q *Usage) About() foci.ID { return foci.ID{} }

// BucketUsage is a backend's counters of one bucket.
type BucketUsage struct {
	Bucket string
	Usage  record.Usage
	Forms  Forms // Forms is zero unless it was requested.
}

// Forms counts the records of a bucket that a backend holds as shards or stubs, or has yet to convert. All sizes
// are measured after compression.
type Forms struct {
	CodedSize    int64 // CodedSize is the size of the full copies of the records that are shards or stubs.
	ShardBytes   int64 // ShardBytes is the size of the stored shards.
	Missing      int64 // Missing counts the shards that the backend has to rebuild.
	Lost         int64 // Lost counts the records that are needed and cannot be decoded at the moment.
	WaitingBytes int64 // WaitingBytes is the size of the full copies of the records that wait for conversion.
	Scanning     bool  // Scanning reports that Lost and WaitingBytes are incomplete.
}

func (f *Forms) counters() [5]*int64 {
	return [...]*int64{&f.CodedSize, &f.ShardBytes, &f.Missing, &f.Lost, &f.WaitingBytes}
}

func (f *Forms) append(b []byte) []byte {
	for _, n := range f.counters() {
		b = codec.AppendU64(b, uint64(*n))
	}
	return codec.AppendBool(b, f.Scanning)
}

func (f *Forms) decode(r *codec.Reader) {
	for _, n := range f.counters() {
		*n = r.I64()
	}
	f.Scanning = r.Bool()
}

// UsageReply is the response to Usage. It omits buckets whose counters are all zero. If compression saves space in any
// of its buckets, the encoding has all optional fields, and ends with the savings of each bucket.
type UsageReply struct {
	Epoch   foci.Epoch
	Buckets []BucketUsage
	Next    string // Next is the After value for the next page, or empty on the last page.
	// Disk describes the backend's disk. It is zero if the backend cannot measure its disk.
	Disk DiskSpace
	// Damaged reports that the backend has damaged records in some bucket. Damaged and the buckets' Forms are omitted from
	// the encoding if all of them are zero.
	Damaged bool
	// Garbage is the disk space that compaction frees if the disk fills up. It is zero unless Forms was requested.
	// It is omitted from the encoding when zero.
	Garbage uint64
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
	b = codec.AppendU64(codec.AppendU64(codec.AppendU64(b, a.Disk.ID), a.Disk.Total), a.Disk.Free)
	hasSavings := slices.ContainsFunc(a.Buckets, func(u BucketUsage) bool { return u.Usage.HasSavings() })
	hasGarbage := hasSavings || a.Garbage != 0
	if a.Damaged || hasGarbage || slices.ContainsFunc(a.Buckets, func(u BucketUsage) bool { return u.Forms != Forms{} }) {
		b = codec.AppendBool(codec.AppendBool(b, true), a.Damaged)
		for i := range a.Buckets {
			b = a.Buckets[i].Forms.append(b)
		}
	}
	if hasGarbage {
		b = codec.AppendU64(b, a.Garbage)
	}
	if hasSavings {
		for i := range a.Buckets {
			b = a.Buckets[i].Usage.AppendSavings(b)
		}
	}
	return b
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
	a.Damaged, a.Garbage = false, 0
	if readOptional(r) {
		a.Damaged = r.Bool()
		for i := range a.Buckets {
			a.Buckets[i].Forms.decode(r)
		}
		if r.More() {
			a.Garbage = r.U64()
		}
		if r.More() {
			for i := range a.Buckets {
				a.Buckets[i].Usage.DecodeSavings(r)
			}
		}
	}
}
