package foci

import (
	"crypto/sha512"
	"encoding/binary"
	"encoding/hex"
)

// ID is a position on the ring: 512 bits, compared as a big-endian number.
type ID [sha512.Size]byte

// ObjectID returns the ID of an object: the SHA-512 hash of the bucket, a zero byte and the key. A
// valid name contains no NUL, so two different names never produce the same hash input.
func ObjectID(n Name) ID {
	b := make([]byte, 0, MaxBucketLen+1+128)
	b = append(b, n.Bucket...)
	b = append(b, 0)
	b = append(b, n.Key...)
	return sha512.Sum512(b)
}

// UploadID identifies one upload of a large object. Uploads never share chunks.
type UploadID [16]byte

// ChunkID returns the ID of one chunk: the SHA-512 hash of the bucket, the byte 0x01, the upload ID
// and the index. Chunks are spread over the ring independently of the object they belong to.
func ChunkID(bucket string, upload UploadID, index uint32) ID {
	b := make([]byte, 0, MaxBucketLen+1+len(upload)+4)
	b = append(b, bucket...)
	b = append(b, 1)
	b = append(b, upload[:]...)
	b = binary.BigEndian.AppendUint32(b, index)
	return sha512.Sum512(b)
}

// Prefix returns the first 64 bits of the ID. The positions of backends on the ring are 64-bit values
// that are compared with this prefix.
func (id ID) Prefix() uint64 { return binary.BigEndian.Uint64(id[:8]) }

// String is the whole id in hexadecimal.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// Short returns the first eight bytes in hexadecimal, for display and logs.
func (id ID) Short() string { return hex.EncodeToString(id[:8]) }
