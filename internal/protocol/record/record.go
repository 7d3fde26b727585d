package record

import (
	"cmp"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// Record is a complete transaction: header, name, metadata and payload.
type Record struct {
	Entry
	ID      foci.ID
	Name    foci.Name // for a chunk: the bucket, and the object's key for display only
	Meta    []byte    // opaque client metadata; for a chunk, its ChunkMeta
	Payload []byte    // travels as the body of the message, not in the encoding
}

// SealFrom sets Length and Hash from the metadata and from size payload bytes
// read from r, without keeping the payload. scratch is the read buffer and may
// be nil.
func (c *Record) SealFrom(r io.Reader, size int64, scratch []byte) error {
	h := c.newHasher(c.Meta)
	if n, err := io.CopyBuffer(&h, io.LimitReader(r, size), scratch); n < size {
		return cmp.Or(err, io.EOF)
	}
	c.Length = uint32(size)
	c.setHash(hash128(h.Sum128()))
	return nil
}

// Seal fills Length and Hash from the metadata, the payload and the salt in the encryption label.
func (c *Record) Seal() {
	c.Length = uint32(len(c.Payload))
	c.setHash(c.ContentHash(c.Meta, c.Payload))
}

// Check validates the record, which includes hashing its payload.
func (c *Record) Check() error { return c.check(true) }

// CheckFields is like [Record.Check], but trusts the hash. Use it only if this process has just computed the hash from the same memory.
func (c *Record) CheckFields() error { return c.check(false) }

func (c *Record) check(hashes bool) error {
	switch {
	case !c.Op.Valid():
		return foci.Errorf(foci.Invalid, "record %v of %v: this node does not support %v: upgrade it", c.Version, c.Name, c.Op)
	case int(c.Length) != len(c.Payload):
		return foci.Errorf(foci.Protocol, "record %v of %v: %d bytes of payload, header says %d", c.Version, c.Name, len(c.Payload), c.Length)
	case c.Version.IsZero():
		return foci.Errorf(foci.Invalid, "record of %v: no version", c.Name)
	case c.Op == OpRemove && c.Full().Length != 0:
		return foci.Errorf(foci.Invalid, "record %v of %v: a remove must not have a payload", c.Version, c.Name)
	case !c.HasValidLength():
		return foci.Errorf(foci.Invalid, "record %v of %v: size %d differs from its length %d", c.Version, c.Name, c.Size, c.Length)
	case !c.placed():
		return foci.Errorf(foci.Invalid, "record %v of %v: the ID does not match the name", c.Version, c.Name)
	case hashes && !c.Matches(c.Meta, c.Payload):
		return foci.Errorf(foci.Corrupt, "record %v of %v: content hash does not match", c.Version, c.Name)
	}
	if err := cmp.Or(c.checkEncryption(), c.checkCompression(), c.checkMeta()); err != nil {
		return err
	}
	return c.Name.Validate()
}

// checkMeta validates the part of the metadata that Foci itself interprets.
func (c *Record) checkMeta() error {
	if c.IsHeaderless() {
		return cmp.Or(c.checkVersionHeader(), c.checkFact())
	}
	return cmp.Or(c.checkVoid(), c.checkLineage(), c.checkVersionHeader(), c.checkFact())
}

// placed reports whether the ID matches the name or, for a chunk, the metadata.
// This prevents a chunk from being stored under an object's ID.
func (c *Record) placed() bool {
	if c.Op != OpChunk {
		return c.ID == foci.ObjectID(c.Name)
	}
	var m ChunkMeta
	return codec.Unmarshal(c.Meta, &m) == nil && c.ID == foci.ChunkID(c.Name.Bucket, m.Upload, m.Index)
}

// Append encodes everything but the payload.
func (c *Record) Append(b []byte) []byte {
	b = c.Entry.Append(b)
	b = append(b, c.ID[:]...)
	b = codec.AppendString(codec.AppendString(b, c.Name.Bucket), c.Name.Key)
	return codec.AppendBytes(b, c.Meta)
}

// Decode decodes the output of Append and leaves Payload unchanged. It accepts unknown operations,
// so that Check can report them clearly.
func (c *Record) Decode(r *codec.Reader) {
	c.decode(r)
	r.Fixed(c.ID[:])
	c.Name.Bucket = r.String(foci.MaxBucketLen)
	c.Name.Key = r.String(foci.MaxKeyLen)
	c.Meta = r.Bytes(foci.MaxMetaLen)
}

// ChunkMeta is the metadata of a chunk. Together with the bucket it determines
// the chunk's ID.
type ChunkMeta struct {
	Upload foci.UploadID
	Index  uint32
}

// Append appends the binary encoding to b.
func (m *ChunkMeta) Append(b []byte) []byte {
	return codec.AppendU32(append(b, m.Upload[:]...), m.Index)
}

// Decode reads the encoding that Append writes.
func (m *ChunkMeta) Decode(r *codec.Reader) {
	r.Fixed(m.Upload[:])
	m.Index = r.U32()
}
