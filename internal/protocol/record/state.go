package record

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// Watermark is the garbage collection watermark of a range of IDs. It is all
// that a backend remembers of removed objects after it has dropped their
// records and tombstones.
type Watermark struct {
	Version foci.Version // every dropped record has this version or an older one
	Drops   uint64       // counts drops, because not every drop raises Version
}

const watermarkSize = 16 + 8

// Append appends the binary encoding to b.
func (f *Watermark) Append(b []byte) []byte {
	return codec.AppendU64(codec.AppendVersion(b, f.Version), f.Drops)
}

// Decode reads the encoding that Append writes.
func (f *Watermark) Decode(r *codec.Reader) { f.Version, f.Drops = r.Version(), r.U64() }

// Raise returns the watermark that results from dropping a record with version v.
func (f Watermark) Raise(v foci.Version) Watermark {
	if f.Version.Less(v) {
		f.Version = v
	}
	f.Drops++
	return f
}

// MaxCount is the maximum number of transactions that a replica holds from the base onward. Writers stop at
// foci.MaxAppends, but concurrent appends can exceed that limit. A replica must have room for the extra appends too.
// Otherwise replicas that accepted different appends could never converge.
const MaxCount = 2*foci.MaxAppends + 1

// ReplicaState summarizes a replica's records of one object, as returned by a version query. Its
// size is independent of the object's size. Two replicas hold the same current
// content if Base, Count and Sum are equal.
type ReplicaState struct {
	Base      foci.Version // latest base; zero when there is none
	BaseOp    Op           // BaseOp is the base's operation, or 0 if there is no base.
	Count     uint32       // transactions from the base onward, excluding voids
	Sum       Hash         // sum of Entry.Sum from the base onward, including voids
	Size      uint64       // content size in bytes, from the base onward
	Newest    foci.Version // newest version held
	Watermark Watermark    // Watermark is the watermark of the object's token range.
}

// Include adds a transaction at or above the base. A void is not content, so it changes only Sum.
// Replicas can thus detect that a replica lacks the void.
func (v *ReplicaState) Include(e *Entry) {
	v.Sum = v.Sum.Add(e.Sum())
	if !e.Op.IsAnnotation() {
		v.Count++
		v.Size += e.Size
	}
}

// Same reports whether both replicas hold the same current content.
func (v *ReplicaState) Same(w *ReplicaState) bool {
	return v.Base == w.Base && v.Count == w.Count && v.Sum == w.Sum
}

// Seen is the newest version known to the replica, dropped ones included.
func (v *ReplicaState) Seen() foci.Version {
	if v.Newest.Less(v.Watermark.Version) {
		return v.Watermark.Version
	}
	return v.Newest
}

// Exists reports whether the object has content, either from a put or from appends alone.
func (v *ReplicaState) Exists() bool {
	if v.BaseOp.IsTombstone() {
		return v.Count > 1
	}
	return v.Count > 0
}

// ReplicaStateSize is the length of an encoded ReplicaState.
const ReplicaStateSize = 16 + 1 + 4 + 16 + 8 + 16 + watermarkSize

// Append appends the binary encoding to b.
func (v *ReplicaState) Append(b []byte) []byte {
	b = append(codec.AppendVersion(b, v.Base), byte(v.BaseOp))
	b = append(codec.AppendU32(b, v.Count), v.Sum[:]...)
	b = codec.AppendU64(b, v.Size)
	return v.Watermark.Append(codec.AppendVersion(b, v.Newest))
}

// Decode reads the encoding that Append writes.
func (v *ReplicaState) Decode(r *codec.Reader) {
	v.Base = r.Version()
	v.BaseOp = Op(r.U8())
	v.Count = r.U32()
	r.Fixed(v.Sum[:])
	v.Size = r.U64()
	v.Newest = r.Version()
	v.Watermark.Decode(r)
	if v.BaseOp != 0 && !v.BaseOp.IsBase() || v.Count > MaxCount {
		r.Fail()
	}
}
