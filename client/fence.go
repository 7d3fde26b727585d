package client

import (
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Fence is a fencing token: the sequence number with which a lock was acquired. A later holder of
// the lock always has a greater token. Once a write with a token has taken effect on an object, no
// write with a smaller token of the same lock takes effect on that object, even if its sender
// believes that it still holds the lock. Such a write fails with PreconditionFailed, and the cause
// is a [foci.Fenced].
//
// An object remembers the greatest token of each lock, for up to three locks, even after the object is removed. Writes
// without a fence are not checked and leave the tokens unchanged. See also [Strict].
type Fence struct {
	Lock  string // Lock is the name of the lock.
	Token uint64 // Token starts at 1.
}

// Strict returns a fence that makes object n strict when it is passed with a write. From then on,
// every write to the object runs as a compare-and-set.
//
// If a client repeats a conditional put or remove of a strict object within five seconds, the second write needs one
// round trip instead of two. This holds unless another client has changed the object in between. In exchange,
// unconditional writes need one extra round trip, and appends rewrite the whole content. Package lock stores its locks
// as strict objects.
func Strict(n foci.Name) Fence { return Fence{Lock: n.String(), Token: 1} }

// String is the fence as LOCK:TOKEN, which [ParseFence] reads.
func (f Fence) String() string { return f.Lock + ":" + strconv.FormatUint(f.Token, 10) }

// ParseFence reads LOCK:TOKEN. The name of the lock may have colons.
func ParseFence(s string) (f Fence, err error) {
	i := strings.LastIndexByte(s, ':')
	if i > 0 {
		f.Lock = s[:i]
		f.Token, err = strconv.ParseUint(s[i+1:], 10, 64)
	}
	if i <= 0 || err != nil || f.Token == 0 {
		return Fence{}, foci.Errorf(foci.Invalid, "%q is not a valid fence: want LOCK:TOKEN, with a token of 1 or more", s)
	}
	return f, nil
}

// toInternal converts the fence to the form that replicas store.
func (f *Fence) toInternal() (r record.Fence) {
	if f.Lock != "" {
		r.Lock = record.LockIDOf(f.Lock)
	}
	r.Token = f.Token
	return r
}

// checkFence returns an error if f has a lock but no token, or a token but no lock.
func checkFence(f *record.Fence) error {
	if *f != (record.Fence{}) && (f.IsZero() || f.Lock == record.LockID{}) {
		return foci.Errorf(foci.Invalid, "a fence needs a lock name and a token of 1 or more")
	}
	return nil
}
