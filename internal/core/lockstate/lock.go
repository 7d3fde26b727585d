package lockstate

import (
	"encoding/json"
	"slices"

	"github.com/foci-store/foci"
)

const (
	// MaxWaiters is the maximum number of waiters for a lock.
	MaxWaiters = 1000
	// MaxHolders is the maximum number of simultaneous holders.
	MaxHolders = 1000
	// MaxValue is the maximum size in bytes of the value that a holder publishes.
	MaxValue = 1 << 10

	maxText = 64 // maximum length of an entry ID or session ID
)

// Lock is the content of a lock's object. Releasing the lock never removes the object.
type Lock struct {
	Size    int     `json:"size"`    // Size is the maximum number of simultaneous shared holders.
	Token   uint64  `json:"token"`   // Token is the newest holder's fencing token.
	Holders []Entry `json:"holders"` // Holders is ordered oldest first.
	Waiters []Entry `json:"waiters"` // Waiters is in the order in which the lock will be granted.
}

// Entry is one acquisition.
type Entry struct {
	ID      string `json:"id"` // ID is unique to this acquisition.
	Session string `json:"session"`
	TTL     int64  `json:"ttl"` // TTL is the session's TTL in milliseconds.
	Shared  bool   `json:"shared,omitempty"`
	Value   string `json:"value,omitempty"` // Value is the data that a holder publishes.
	Token   uint64 `json:"token,omitempty"` // Token is the holder's fencing token, or 0 for a waiter.
}

// New returns a lock with no holders. token is the highest fencing token recorded so far on the
// lock's object.
func New(size int, token uint64) *Lock { return &Lock{Size: size, Token: token} }

// Decode reads the content of a lock's object.
func Decode(b []byte) (*Lock, error) {
	l := new(Lock)
	if err := json.Unmarshal(b, l); err != nil {
		return nil, foci.Errorf(foci.Invalid, "the object is not a lock: %w", err)
	}
	bad := l.Token > 1<<62 || l.Size < 1 || l.Size > MaxHolders || len(l.Holders) > MaxHolders || len(l.Waiters) > MaxWaiters
	for _, e := range slices.Concat(l.Holders, l.Waiters) {
		bad = bad || e.ID == "" || len(e.ID) > maxText || e.Session == "" || len(e.Session) > maxText || len(e.Value) > MaxValue || e.Token > l.Token
	}
	if bad {
		return nil, foci.Errorf(foci.Invalid, "the object is not a lock: a field is out of range")
	}
	return l, nil
}

// Encode returns the content of the lock's object.
func (l *Lock) Encode() []byte {
	b, _ := json.Marshal(l) // strings and numbers can always be encoded
	return b
}

// Request queues an entry, and grants it the lock if it is next. Repeating a request does
// nothing. Request fails with Busy if the queue is full, and with Invalid if the lock is in use
// with a different size.
func (l *Lock) Request(e Entry, size int) error {
	switch {
	case l.Holder(e.ID) != nil || l.Waits(e.ID):
		return nil
	case l.Size != size && len(l.Holders)+len(l.Waiters) > 0:
		return foci.Errorf(foci.Invalid, "the lock is in use with a limit of %d holders, not %d", l.Size, size)
	case len(l.Waiters) == MaxWaiters:
		return &foci.Error{Kind: foci.Busy, Msg: "the lock's queue is full (1000 waiters)", Fix: "try again later"}
	}
	l.Size = size
	e.Token = 0
	l.Waiters = append(l.Waiters, e)
	l.serve()
	return nil
}

// Release removes a holder or waiter. It reports whether the entry existed.
func (l *Lock) Release(id string) bool {
	return l.drop(func(e *Entry) bool { return e.ID == id })
}

// Expire removes all entries of sessions that have ended. It reports whether there were any.
func (l *Lock) Expire(ended func(session string) bool) bool {
	return l.drop(func(e *Entry) bool { return ended(e.Session) })
}

func (l *Lock) drop(gone func(*Entry) bool) bool {
	before := len(l.Holders) + len(l.Waiters)
	is := func(e Entry) bool { return gone(&e) }
	l.Holders, l.Waiters = slices.DeleteFunc(l.Holders, is), slices.DeleteFunc(l.Waiters, is)
	l.serve()
	return len(l.Holders)+len(l.Waiters) < before
}

// serve grants the lock to the waiters at the front of the queue. Each new holder gets a new
// fencing token.
func (l *Lock) serve() {
	for len(l.Waiters) > 0 && l.admits(&l.Waiters[0]) {
		l.Token++
		e := l.Waiters[0]
		e.Token = l.Token
		l.Holders, l.Waiters = append(l.Holders, e), slices.Delete(l.Waiters, 0, 1)
	}
}

func (l *Lock) admits(e *Entry) bool {
	if len(l.Holders) == 0 {
		return true
	}
	return e.Shared && l.Holders[0].Shared && len(l.Holders) < l.Size
}

// Holder returns the holder with the given ID, or nil if there is none.
func (l *Lock) Holder(id string) *Entry {
	if i := slices.IndexFunc(l.Holders, func(e Entry) bool { return e.ID == id }); i >= 0 {
		return &l.Holders[i]
	}
	return nil
}

// Waits reports whether the entry with the given ID is in the queue.
func (l *Lock) Waits(id string) bool {
	return slices.ContainsFunc(l.Waiters, func(e Entry) bool { return e.ID == id })
}

// watched is the number of entries whose sessions a waiter watches.
const watched = 4

// Ahead returns the entries whose sessions a waiter watches: the few entries directly ahead of the
// waiter. When those sessions expire, the waiter moves up and watches the next entries. This keeps a
// thousand waiters from all watching the holder.
func (l *Lock) Ahead(id string) []Entry {
	i := slices.IndexFunc(l.Waiters, func(e Entry) bool { return e.ID == id })
	if i < 0 {
		return nil
	}
	all := slices.Concat(l.Holders, l.Waiters[:i])
	return all[max(0, len(all)-watched):]
}
