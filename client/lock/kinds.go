package lock

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/lockstate"
)

// Mutex is a lock of which two may believe that they hold it: only changes with its [Held.Fence] are safe.
// Otherwise it has one holder at a time, and serves those that wait in order. It is safe for
// concurrent use.
type Mutex struct {
	session *Session
	name    foci.Name
}

// Mutex is the lock of a name, a key of the session's bucket.
func (s *Session) Mutex(name string) *Mutex { return &Mutex{s, s.lock(name)} }

func (s *Session) lock(name string) foci.Name { return foci.Name{Bucket: s.bucket, Key: name} }

// Lock waits until it has the lock. It fails when ctx or the session ends, and with Busy if 1,000 wait.
func (m *Mutex) Lock(ctx context.Context) (*Held, error) {
	return m.session.acquire(ctx, request{name: m.name, size: 1})
}

// TryLock fails with Busy if the lock is held. It does not wait.
func (m *Mutex) TryLock(ctx context.Context) (*Held, error) {
	return m.session.acquire(ctx, request{name: m.name, size: 1, try: true})
}

// RWMutex is a [Mutex] that up to 1,000 readers may share. Readers that come after a writer wait for it.
// Readers have tokens as well.
type RWMutex struct{ Mutex }

// RWMutex is the lock of a name, a key of the session's bucket.
func (s *Session) RWMutex(name string) *RWMutex { return &RWMutex{*s.Mutex(name)} }

// Lock is [Mutex.Lock], and waits for all readers before it.
func (m *RWMutex) Lock(ctx context.Context) (*Held, error) {
	return m.session.acquire(ctx, request{name: m.name, size: lockstate.MaxHolders})
}

// TryLock is [Mutex.TryLock].
func (m *RWMutex) TryLock(ctx context.Context) (*Held, error) {
	return m.session.acquire(ctx, request{name: m.name, size: lockstate.MaxHolders, try: true})
}

// RLock waits until it shares the lock.
func (m *RWMutex) RLock(ctx context.Context) (*Held, error) {
	return m.session.acquire(ctx, request{name: m.name, size: lockstate.MaxHolders, shared: true})
}

// Semaphore is a lock that a fixed number may hold at the same time.
type Semaphore struct {
	Mutex
	size int
}

// Semaphore is the semaphore of a name, a key of the session's bucket, for 1 to 1,000 holders. All that use it
// must give the same number.
func (s *Session) Semaphore(name string, size int) *Semaphore {
	return &Semaphore{*s.Mutex(name), size}
}

// Lock waits until it is one of the holders.
func (m *Semaphore) Lock(ctx context.Context) (*Held, error) { return m.acquire(ctx, false) }

// TryLock is [Mutex.TryLock].
func (m *Semaphore) TryLock(ctx context.Context) (*Held, error) { return m.acquire(ctx, true) }

func (m *Semaphore) acquire(ctx context.Context, try bool) (*Held, error) {
	if m.size < 1 || m.size > lockstate.MaxHolders {
		return nil, foci.Errorf(foci.Invalid, "a semaphore for %d holders: it must be from 1 to %d", m.size, lockstate.MaxHolders)
	}
	return m.session.acquire(ctx, request{name: m.name, size: m.size, shared: true, try: try})
}

// Election has one leader at a time, which publishes a value, like its address. What is said of [Mutex]
// is true of it: a former leader may not know yet that there is another one.
type Election struct {
	session *Session
	name    foci.Name
}

// Election is the election of a name, a key of the session's bucket.
func (s *Session) Election(name string) *Election { return &Election{s, s.lock(name)} }

// Campaign waits until it is the leader. value has at most 1 KiB. To resign, unlock.
func (e *Election) Campaign(ctx context.Context, value string) (*Held, error) {
	return e.session.acquire(ctx, request{name: e.name, size: 1, value: value})
}

// Leader is the leader's value and fence. It fails with NotFound if there is none.
func (e *Election) Leader(ctx context.Context) (value string, f client.Fence, err error) {
	l, _, err := e.session.read(ctx, e.name)
	switch {
	case err != nil:
		return "", f, err
	case len(l.Holders) == 0:
		return "", f, &foci.Error{Kind: foci.NotFound, Op: "leader", Where: e.name.String(), Msg: "there is none now"}
	}
	h := &l.Holders[0]
	return h.Value, client.Fence{Lock: e.name.String(), Token: h.Token}, nil
}
