package wire

import (
	"bytes"
	"crypto/sha512"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// MaxScope is the longest preimage of an id, in bytes: a bucket, a separator and
// a key.
const MaxScope = foci.MaxBucketLen + 1 + foci.MaxKeyLen

// Scope holds the preimage of a request's ID: the bytes whose SHA-512 hash is the ID. The preimage
// starts with the bucket name, so a replica can check rights without reading its store. Scope is
// empty in requests from members.
type Scope struct{ Preimage []byte }

// ObjectScope is the preimage of an object's id.
func ObjectScope(n foci.Name) Scope {
	return ObjectScopeIn(make([]byte, 0, len(n.Bucket)+1+len(n.Key)), n)
}

// ObjectScopeIn is like ObjectScope, but reuses b if it is large enough.
func ObjectScopeIn(b []byte, n foci.Name) Scope {
	return Scope{append(append(append(b[:0], n.Bucket...), 0), n.Key...)}
}

// ChunkScope is the preimage of a chunk's id.
func ChunkScope(bucket string, upload foci.UploadID, index uint32) Scope {
	b := make([]byte, 0, len(bucket)+1+len(upload)+4)
	b = append(append(append(b, bucket...), 1), upload[:]...)
	return Scope{append(b, byte(index>>24), byte(index>>16), byte(index>>8), byte(index))}
}

// Declare sets the scope of the request that embeds s.
func (s *Scope) Declare(scope Scope) { *s = scope }

// Named reports whether the request has a preimage at all.
func (s *Scope) Named() bool { return len(s.Preimage) > 0 }

// Within returns the preimage's bucket. ok is false if the preimage is missing
// or does not hash to id.
func (s *Scope) Within(id foci.ID) (bucket string, ok bool) {
	end := bytes.IndexAny(s.Preimage, "\x00\x01")
	if end <= 0 || sha512.Sum512(s.Preimage) != id {
		return "", false
	}
	return string(s.Preimage[:end]), true
}

// UnverifiedBucket returns the bucket that the sender has named, or "". It does not hash the preimage, so the
// result must not be used for authorization.
func (s *Scope) UnverifiedBucket() string {
	return string(s.Preimage[:max(bytes.IndexAny(s.Preimage, "\x00\x01"), 0)])
}

func (s *Scope) appendScope(b []byte) []byte { return codec.AppendBytes(b, s.Preimage) }

// decodeScope reads a scope.
func (s *Scope) decodeScope(r *codec.Reader) {
	s.Preimage = nil
	if r.More() {
		s.Preimage = r.Bytes(MaxScope)
	}
}

// reads returns the right required to read the scope's object.
func (s *Scope) reads(id foci.ID) Need {
	return Need{Op: rights.Read, Verb: "read", Scope: s, ID: id}
}
