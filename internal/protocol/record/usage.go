package record

import "github.com/foci-store/foci/internal/protocol/codec"

// Usage counts the contents of a bucket on one or more backends. It also describes a change of
// those counts, so its fields are signed.
type Usage struct {
	Objects, Bytes         int64 // current objects and the size of their content
	Versions, VersionBytes int64 // noncurrent versions and delete markers, and the size of their content
	ChunkBytes             int64 // size of the chunks that have not been freed
	HeadBytes              int64 // content size of all records that list chunks, including history
}

// UsageSize is the length of an encoded Usage.
const UsageSize = 6 * 8

func (u *Usage) fields() [6]*int64 {
	return [...]*int64{&u.Objects, &u.Bytes, &u.Versions, &u.VersionBytes, &u.ChunkBytes, &u.HeadBytes}
}

// Plus returns u + v.
func (u Usage) Plus(v Usage) Usage {
	return Usage{u.Objects + v.Objects, u.Bytes + v.Bytes, u.Versions + v.Versions, u.VersionBytes + v.VersionBytes, u.ChunkBytes + v.ChunkBytes, u.HeadBytes + v.HeadBytes}
}

// Minus returns u - v.
func (u Usage) Minus(v Usage) Usage {
	return Usage{u.Objects - v.Objects, u.Bytes - v.Bytes, u.Versions - v.Versions, u.VersionBytes - v.VersionBytes, u.ChunkBytes - v.ChunkBytes, u.HeadBytes - v.HeadBytes}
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

// ContentBytes returns the size of all inline content and chunks. A chunk that several objects share counts
// once. The result is too low while the retained history includes heads of chunked objects.
func (u Usage) ContentBytes() int64 { return max(0, u.Bytes+u.VersionBytes-u.HeadBytes) + u.ChunkBytes }

// Append appends the binary encoding to b.
func (u *Usage) Append(b []byte) []byte {
	for _, f := range u.fields() {
		b = codec.AppendU64(b, uint64(*f))
	}
	return b
}

// Decode reads the encoding that Append writes.
func (u *Usage) Decode(r *codec.Reader) {
	for _, f := range u.fields() {
		*f = r.I64()
	}
}

// Effect says what a record means for the space that its bucket uses.
type Effect uint8

// The results of [Record.Effect].
const (
	// Deletes is a tombstone, a delete marker, a fact, a void or an emptied chunk.
	Deletes Effect = iota
	// Restates is content that the object already has. The record confirms the content, gives it new
	// metadata, or makes it current again.
	Restates
	// Imports is a noncurrent version that was stored elsewhere in the cluster.
	Imports
	// Replaces is new content that takes the place of the current content.
	Replaces
	// Adds is new content that replaces nothing: an append, a chunk or a new version.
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
