package record

import (
	"crypto/sha256"

	"github.com/foci-store/foci/internal/protocol/codec"
)

// Fence is a fencing token: the number under which a lock was held. A fenced
// write succeeds only if the object has seen no greater token for that lock.
type Fence struct {
	Lock  LockID
	Token uint64 // starts at 1; zero means no fence
}

// LockID is the beginning of the SHA-256 of a lock's name.
type LockID [16]byte

// LockIDOf returns the ID of the lock with the given name.
func LockIDOf(name string) LockID {
	sum := sha256.Sum256([]byte(name))
	return LockID(sum[:])
}

// IsZero reports whether there is no fence.
func (f *Fence) IsZero() bool { return f.Token == 0 }

// MaxFences is the maximum number of locks whose tokens an object remembers.
const MaxFences = 3

const fenceSize = 16 + 8

// Fences holds, for each lock, the greatest token that an object has seen.
type Fences []Fence

// Of returns the token of a lock, or zero if none was seen.
func (s Fences) Of(l LockID) uint64 {
	for i := range s {
		if s[i].Lock == l {
			return s[i].Token
		}
	}
	return 0
}

// With returns s with f added, unless s already has an equal or greater token
// for that lock. It does not modify s.
func (s Fences) With(f Fence) Fences {
	if f.IsZero() || f.Token <= s.Of(f.Lock) {
		return s
	}
	all := make(Fences, 0, len(s)+1)
	for _, g := range s {
		if g.Lock != f.Lock {
			all = append(all, g)
		}
	}
	return append(all, f)
}

// Append appends the binary encoding to b.
func (s Fences) Append(b []byte) []byte {
	for i := range s {
		b = codec.AppendU64(append(b, s[i].Lock[:]...), s[i].Token)
	}
	return b
}

func decodeFences(r *codec.Reader, n int) Fences {
	if n == 0 {
		return nil
	}
	s := make(Fences, n)
	for i := range s {
		r.Fixed(s[i].Lock[:])
		if s[i].Token = r.U64(); s[i].IsZero() {
			r.Fail()
		}
	}
	return s
}
