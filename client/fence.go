package client

import (
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Fence is a fencing token: the number under which a lock was acquired. Of two holders the later
// one has the greater token. Promise K2: after a change with a token took effect on an object, none
// with a smaller token of that lock does, whatever its holder believes.
//
// An object remembers the greatest token of up to three locks, also when it was removed. Changes
// without a fence are made as always, and leave the tokens as they are. See also [Strict].
type Fence struct {
	Lock  string // its name
	Token uint64 // from 1 on
}

// Strict is the fence that makes an object strict, once it goes with a change: from then on the object is changed
// by compare-and-set alone. A client that puts or removes it again under a condition, within five seconds, needs one
// round trip instead of two, unless another client has changed it since. Changes without a condition need one more, and
// appends store the whole content again. Locks are such objects.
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
		return Fence{}, foci.Errorf(foci.Invalid, "%q is no fence: write LOCK:TOKEN, with a token from 1 on", s)
	}
	return f, nil
}

// judged is the fence as replicas know it.
func (f *Fence) judged() (r record.Fence) {
	if f.Lock != "" {
		r.Lock = record.LockIDOf(f.Lock)
	}
	r.Token = f.Token
	return r
}

// checkFence reports a fence of which a part is missing.
func checkFence(f *record.Fence) error {
	if *f != (record.Fence{}) && (f.IsZero() || f.Lock == record.LockID{}) {
		return foci.Errorf(foci.Invalid, "a fence is the name of a lock and a token from 1 on")
	}
	return nil
}
