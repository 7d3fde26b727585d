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
	// MaxValue is the most bytes that a holder publishes.
	MaxValue = 1 << 10

	maxText = 64 // of an id
)

// Lock is the content of a lock's object. The object is released, never removed.
type Lock struct {
	Size    int     `json:"size"`    // how many may hold it at the same time, if they share it
	Token   uint64  `json:"token"`   // of the newest holder
	Holders []Entry `json:"holders"` // the oldest first
	Waiters []Entry `json:"waiters"` // the first is served next
}

// Entry is one acquisition.
type Entry struct {
	ID      string `json:"id"` // of this acquisition alone
	Session string `json:"session"`
	TTL     int64  `json:"ttl"` // of the session, in ms
	Shared  bool   `json:"shared,omitempty"`
	Value   string `json:"value,omitempty"` // that a holder publishes
	Token   uint64 `json:"token,omitempty"` // of a holder
}

// New is a lock that was never held. token is the greatest that its object has seen.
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

// Encode is the content of the lock's object.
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

// Release takes an entry out, whether it holds the lock or waits. It reports whether it did.
func (l *Lock) Release(id string) bool {
	return l.drop(func(e *Entry) bool { return e.ID == id })
}

// Expire takes out all entries of sessions that have ended. It reports whether there were any.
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

// serve grants the lock to the waiters that are next. Each gets a new token.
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

// Holder is the entry if it holds the lock; else nil.
func (l *Lock) Holder(id string) *Entry {
	if i := slices.IndexFunc(l.Holders, func(e Entry) bool { return e.ID == id }); i >= 0 {
		return &l.Holders[i]
	}
	return nil
}

// Waits reports whether an entry waits.
func (l *Lock) Waits(id string) bool {
	return slices.ContainsFunc(l.Waiters, func(e Entry) bool { return e.ID == id })
}

// watched is how many entries a waiter watches.
const watched = 4

// Ahead returns the entries whose sessions a waiter watches: the few directly before it. When
// they expire, the waiter moves up and watches the next ones. This keeps a thousand waiters
// from all watching the holder.
func (l *Lock) Ahead(id string) []Entry {
	i := slices.IndexFunc(l.Waiters, func(e Entry) bool { return e.ID == id })
	if i < 0 {
		return nil
	}
	all := slices.Concat(l.Holders, l.Waiters[:i])
	return all[max(0, len(all)-watched):]
}
