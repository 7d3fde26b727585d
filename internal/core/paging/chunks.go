package paging

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Chunk is a range of one chunk of a large object.
type Chunk struct {
	Upload         foci.UploadID
	Index          uint32
	Version        foci.Version
	Offset, Length uint32
	Size           uint32 // Size is the length of the whole chunk.
}

// Fetch returns the request for the range. Any group may serve it.
func (c *Chunk) Fetch(bucket string) wire.Fetch {
	return wire.Fetch{ID: foci.ChunkID(bucket, c.Upload, c.Index), From: c.Version, To: c.Version, Limit: 1, Offset: c.Offset, MaxBytes: c.Length, OfContent: c.Length > 0}
}

// Check validates the result of the fetch. It returns Gone if no group has the chunk. If the chunk is compressed, the body
// is not the wanted content, and the caller must continue with [Chunk.Compressed].
func (c *Chunk) Check(reply *wire.FetchReply, body []byte, err error) error {
	switch {
	case err != nil:
		return c.Explain(err)
	case reply.Entries[0].IsCompressed() && reply.Entries[0].Version == c.Version && reply.Entries[0].Size == uint64(c.Size):
	case reply.Entries[0].IsCompressed() || reply.Entries[0].Version != c.Version || len(body) != int(c.Length):
		return foci.Errorf(foci.Corrupt, "chunk %d: received %d bytes of version %v, but requested %d bytes of %v", c.Index, len(body), reply.Entries[0].Version, c.Length, c.Version)
	}
	return nil
}

// Compressed returns the range of a chunk that has turned out to be compressed. The argument named "start" holds the
// first bytes of the chunk's payload, and may be empty.
func (c *Chunk) Compressed(e record.Entry, start []byte) *Compressed {
	return &Compressed{Entry: e, Offset: c.Offset, Length: c.Length, Start: start}
}

// Explain converts the error of a failed fetch to the reader's error.
func (c *Chunk) Explain(err error) error {
	if foci.KindOf(err) == foci.NotFound {
		return foci.Errorf(foci.Gone, "no group has chunk %d", c.Index)
	}
	return err
}

// chunks is a read position within the chunks that a record's [record.ManifestList]
// names.
type chunks struct {
	// manifests holds the parts that have unread chunks.
	manifests record.ManifestList
	// offset is the position within the content of manifests[0].
	offset uint64
}

// openChunks decodes the manifests of a record and seeks to an offset within its content.
func openChunks(e *record.Entry, payload []byte, offset int64) (chunks, error) {
	manifests, err := record.DecodeManifestList(payload)
	if err != nil {
		return chunks{}, foci.Errorf(foci.Corrupt, "version %v: %w", e.Version, err)
	}
	if manifests.Size() != e.Size {
		return chunks{}, foci.Errorf(foci.Corrupt, "version %v: the chunk manifest describes %d bytes of content, but its record says %d", e.Version, manifests.Size(), e.Size)
	}
	c := chunks{manifests: manifests}
	c.advance(uint64(offset))
	return c, nil
}

func (c *chunks) more() bool { return len(c.manifests) > 0 }

// next returns the rest of the current chunk, but no more bytes than the limit argument.
func (c *chunks) next(limit int64) Chunk {
	m := &c.manifests[0]
	index, offset := c.offset/uint64(m.Chunk), c.offset%uint64(m.Chunk)
	size := m.ChunkLen(int(index))
	length := min(int64(size)-int64(offset), limit)
	c.advance(uint64(length))
	return Chunk{Upload: m.Upload, Index: uint32(index), Version: m.Version, Offset: uint32(offset), Length: uint32(length), Size: uint32(size)}
}

func (c *chunks) advance(n uint64) {
	for c.offset += n; c.more() && c.offset >= c.manifests[0].Size; c.manifests = c.manifests[1:] {
		c.offset -= c.manifests[0].Size
	}
}
