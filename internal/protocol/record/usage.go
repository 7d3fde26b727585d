package record

import "github.com/foci-store/foci/internal/protocol/codec"

// Usage counts the contents of a bucket on one or more backends. It also describes a change of
// those counts, so its fields are signed.
type Usage struct {
	Objects, Bytes         int64 // current objects and the size of their content
	Versions, VersionBytes int64 // noncurrent versions and delete markers, and the size of their content
	ChunkBytes             int64 // size of the chunks that have not been freed
	HeadBytes              int64 // content size of all records that list chunks, including history

	// InlineSaved is the part of Bytes and VersionBytes that compression saves in records other than chunks. ChunkSaved
	// is the part of ChunkBytes that compression saves.
	InlineSaved, ChunkSaved int64
}

const (
	// UsageSize is the length of the encoding that [Usage.Append] writes.
	UsageSize = 6 * 8
	// SavingsSize is the length of the encoding that [Usage.AppendSavings] writes.
	SavingsSize = 2 * 8
)

// fields returns the counters in the order of their encoding. The savings come last.
func (u *Usage) fields() [8]*int64 {
	return [...]*int64{&u.Objects, &u.Bytes, &u.Versions, &u.VersionBytes, &u.ChunkBytes, &u.HeadBytes, &u.InlineSaved, &u.ChunkSaved}
}

// Plus returns u + v.
func (u Usage) Plus(v Usage) Usage {
	return Usage{
		u.Objects + v.Objects, u.Bytes + v.Bytes, u.Versions + v.Versions, u.VersionBytes + v.VersionBytes,
		u.ChunkBytes + v.ChunkBytes, u.HeadBytes + v.HeadBytes, u.InlineSaved + v.InlineSaved, u.ChunkSaved + v.ChunkSaved,
	}
}

// Minus returns u - v.
func (u Usage) Minus(v Usage) Usage {
	return Usage{
		u.Objects - v.Objects, u.Bytes - v.Bytes, u.Versions - v.Versions, u.VersionBytes - v.VersionBytes,
		u.ChunkBytes - v.ChunkBytes, u.HeadBytes - v.HeadBytes, u.InlineSaved - v.InlineSaved, u.ChunkSaved - v.ChunkSaved,
	}
}

// Scaled returns u with every count multiplied by factor and rounded.
func (u Usage) Scaled(factor float64) Usage {
	for _, f := range u.fields() {
		*f = int64(float64(*f)*factor + 0.5)
	}
	return u
}

// UploadBytes returns the size of the chunks that no record lists. An object's chunks are spread
// over all backends, so the result is meaningful only for the sum of a whole group.
func (u Usage) UploadBytes() int64 { return max(0, u.ChunkBytes-u.HeadBytes) }

// InlineBytes returns the size of the content that is not in chunks. The result is too low while the retained history
// includes manifest records of chunked objects.
func (u Usage) InlineBytes() int64 { return max(0, u.Bytes+u.VersionBytes-u.HeadBytes) }

// StoredInlineBytes is like [Usage.InlineBytes], after compression.
func (u Usage) StoredInlineBytes() int64 { return max(0, u.InlineBytes()-u.InlineSaved) }

// StoredChunkBytes returns the size of the chunks after compression.
func (u Usage) StoredChunkBytes() int64 { return max(0, u.ChunkBytes-u.ChunkSaved) }

// StoredBytes returns the size of all inline content and chunks after compression, and before erasure coding. A chunk
// that several objects share counts once. Like [Usage.InlineBytes], the result can be too low.
func (u Usage) StoredBytes() int64 { return u.StoredInlineBytes() + u.StoredChunkBytes() }

// SavedBytes returns the bytes that compression saves.
func (u Usage) SavedBytes() int64 { return u.InlineSaved + u.ChunkSaved }

// StoredTotal returns the size of the objects, versions and uploads after compression. Like [Usage.UploadBytes], it is
// meaningful only for the sum of a whole group.
//
// The sizes of objects and versions count a shared chunk once for each object, and omit the chunks that only history
// lists. Subtracting all of ChunkSaved could therefore give a negative result, so StoredTotal scales the content in
// chunks by the chunks' average compression ratio.
func (u Usage) StoredTotal() int64 {
	objects := u.Bytes + u.VersionBytes - u.InlineSaved
	total := objects + u.UploadBytes()
	if u.ChunkBytes > 0 {
		inChunks := min(objects, u.HeadBytes) + u.UploadBytes()
		total -= int64(float64(inChunks) / float64(u.ChunkBytes) * float64(u.ChunkSaved))
	}
	return max(0, total)
}

// Append appends the binary encoding of all counters except the savings to b.
func (u *Usage) Append(b []byte) []byte {
	fields := u.fields()
	for _, f := range fields[:UsageSize/8] {
		b = codec.AppendU64(b, uint64(*f))
	}
	return b
}

// Decode reads the encoding that Append writes.
func (u *Usage) Decode(r *codec.Reader) {
	fields := u.fields()
	for _, f := range fields[:UsageSize/8] {
		*f = r.I64()
	}
}

// HasSavings reports whether InlineSaved or ChunkSaved is nonzero. Rows and messages omit the savings otherwise, so they
// keep the encoding of 0.6.0 unless a record is compressed.
func (u *Usage) HasSavings() bool { return u.InlineSaved != 0 || u.ChunkSaved != 0 }

// AppendSavings appends InlineSaved and ChunkSaved to b.
func (u *Usage) AppendSavings(b []byte) []byte {
	return codec.AppendU64(codec.AppendU64(b, uint64(u.InlineSaved)), uint64(u.ChunkSaved))
}

// DecodeSavings reads the encoding that AppendSavings writes.
func (u *Usage) DecodeSavings(r *codec.Reader) { u.InlineSaved, u.ChunkSaved = r.I64(), r.I64() }

// Effect describes how a record changes the usage of its bucket.
type Effect uint8

// The results of [Record.Effect].
const (
	// Deletes is the effect of a tombstone, a delete marker, a fact, a void or an emptied chunk.
	Deletes Effect = iota
	// Restates is the effect of a record whose content the object already has. The record confirms the content, gives
	// it new metadata, or makes it current again.
	Restates
	// Imports is the effect of a noncurrent version that was stored elsewhere in the cluster.
	Imports
	// Replaces is the effect of new content that takes the place of the current content.
	Replaces
	// Adds is the effect of new content that replaces nothing: an append, a chunk or a new version.
	Adds
)

// Effect classifies a record that has passed [Record.Check].
func (c *Record) Effect() Effect {
	switch {
	case c.Op.IsTombstone(), c.Op.IsAnnotation(), c.Op == OpChunk && c.Length == 0:
		return Deletes
	case c.Op == OpChunk, c.Op == OpAppend:
		return Adds
	case c.Op == OpRestore:
		return Restates
	case !c.Op.IsBallot():
		return Replaces
	case isConfirmation(c.Meta):
		return Restates
	case c.Op != OpVersion:
		return Replaces
	}
	switch h, err := VersionHeaderOf(c.Meta); {
	case err != nil:
		return Adds
	case h.Imported:
		return Imports
	case h.Written != c.Version:
		return Restates
	case h.ID == h.PrevID, !h.PrevID.IsZero() && h.Replaces.ID == h.PrevID:
		return Replaces
	}
	return Adds
}

// isConfirmation reports whether the lineage in meta has a nonzero Of.Newest. Unlike [LineageOf], it
// does not allocate.
func isConfirmation(meta []byte) bool {
	return len(meta) >= lineageFixed && [16]byte(meta[1:]) != [16]byte{}
}

// Confirms reports whether the record stores an object's existing content, or its absence, under a new
// ballot. A reader may have to write such a record.
func (c *Record) Confirms() bool { return c.Op.IsBallot() && isConfirmation(c.Meta) }
