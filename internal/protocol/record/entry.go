package record

import (
	"github.com/zeebo/xxh3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// Entry is a transaction without its name, metadata and payload. Logs, replica
// states and listings are built from entries.
type Entry struct {
	Version  foci.Version
	Op       Op
	Manifest bool   // the payload is a manifest of chunks, not content
	Shard    Shard  `json:"-"` // Shard is the form in which a replica holds the payload. Length is that form's length.
	Size     uint64 // content size in bytes, including content stored in chunks
	Length   uint32 // bytes of payload
	// Compressed is the length of the full copy's payload if that payload is compressed, and otherwise 0.
	Compressed uint32 `json:"-"`
	Hash       Hash   // Hash covers the operation, the kind of payload, the metadata and the payload. It may be salted; see [Salt].

	// Encryption is the record's encryption label. The index does not store labels, so a response has the
	// label only for an entry that comes with its metadata or with some of its payload.
	Encryption Encryption `json:"-"`
}

// EntrySize is the length of an encoded Entry without an encryption label.
const EntrySize = 16 + 1 + 1 + 8 + 4 + 16

// The flags of an encoded Entry. Releases without encryption reject flagEncryption as malformed, so
// they cannot lose an encryption label or mistake ciphertext for content. The same holds for the later flags.
const (
	flagManifest   = 1
	flagEncryption = 2 // the encryption label follows the hash
	flagShard      = 4 // the form follows the encryption label
	flagCompressed = 8 // the compressed length comes last
)

// Sum returns the entry's contribution to [ReplicaState.Sum]: a hash of its version,
// operation and content hash.
func (e *Entry) Sum() Hash {
	var b [16 + 1 + 16]byte
	v := e.Version.Bytes()
	copy(b[:16], v[:])
	b[16] = byte(e.Op)
	copy(b[17:], e.Hash[:])
	return hash128(xxh3.Hash128(b[:]))
}

// Append appends the binary encoding to b.
func (e *Entry) Append(b []byte) []byte {
	b = codec.AppendVersion(b, e.Version)
	var flags byte
	if e.Manifest {
		flags |= flagManifest
	}
	if e.Encryption != "" {
		flags |= flagEncryption
	}
	if !e.Shard.IsFull() {
		flags |= flagShard
	}
	if e.IsCompressed() {
		flags |= flagCompressed
	}
	b = codec.AppendU32(codec.AppendU64(append(b, byte(e.Op), flags), e.Size), e.Length)
	if b = append(b, e.Hash[:]...); e.Encryption != "" {
		b = e.Encryption.Append(b)
	}
	if !e.Shard.IsFull() {
		b = e.Shard.Append(b)
	}
	if e.IsCompressed() {
		b = codec.AppendU32(b, e.Compressed)
	}
	return b
}

// Decode reads an entry. It marks the message as malformed if the operation is unknown or a size
// exceeds its limit.
func (e *Entry) Decode(r *codec.Reader) {
	e.decode(r)
	if !e.Op.Valid() {
		r.Fail()
	}
}

func (e *Entry) decode(r *codec.Reader) {
	e.Version = r.Version()
	e.Op = Op(r.U8())
	flags := r.U8()
	e.Manifest = flags&flagManifest != 0
	e.Size = r.U64()
	e.Length = r.U32()
	r.Fixed(e.Hash[:])
	e.Encryption = ""
	if flags&flagEncryption != 0 {
		if e.Encryption.Decode(r); e.Encryption == "" {
			r.Fail()
		}
	}
	e.Shard = Shard{}
	if flags&flagShard != 0 {
		if e.Shard.Decode(r); e.Shard.IsFull() {
			r.Fail()
		}
	}
	e.Compressed = 0
	if flags&flagCompressed != 0 {
		e.Compressed = r.U32()
		if !e.IsCompressed() {
			r.Fail()
		}
	}
	if flags&(flagShard|flagCompressed) != 0 && !e.HasValidLength() {
		r.Fail()
	}
	if flags > flagManifest|flagEncryption|flagShard|flagCompressed || e.Length > foci.MaxPayload || e.Size > 1<<62 {
		r.Fail()
	}
}
