package lock

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/lockstate"
)

// Mutex is a distributed lock that has one holder at a time and serves waiters in arrival order. A
// paused holder may not know that it has lost the lock, so only writes that carry [Held.Fence] are
// safe. A Mutex is safe for concurrent use.
type Mutex struct {
	session *Session
	name    foci.Name
}

// Mutex returns the mutex that is stored under the key name in the session's bucket.
func (s *Session) Mutex(name string) *Mutex { return &Mutex{s, s.lock(name)} }

func (s *Session) lock(name string) foci.Name { return foci.Name{Bucket: s.bucket, Key: name} }

// Lock waits until the lock is acquired. It fails if ctx or the session ends, with Busy if the lock already has 1,000
// waiters, and with Invalid if a lock of this name exists and allows a different number of holders.
func (m *Mutex) Lock(ctx context.Context) (*Held, error) {
	return m.session.acquire(ctx, request{name: m.name, size: 1})
}

// TryLock fails with Busy if the lock is held. It does not wait.
func (m *Mutex) TryLock(ctx context.Context) (*Held, error) {
	return m.session.acquire(ctx, request{name: m.name, size: 1, try: true})
}

// RWMutex is a [Mutex] that up to 1,000 readers may share. Readers that arrive after a writer wait
// for that writer. Readers also get fencing tokens.
type RWMutex struct{ Mutex }

// RWMutex returns the reader/writer lock that is stored under the key name in the session's bucket.
func (s *Session) RWMutex(name string) *RWMutex { return &RWMutex{*s.Mutex(name)} }

// Lock acquires the lock for writing, like [Mutex.Lock]. It waits for all earlier readers.
func (m *RWMutex) Lock(ctx context.Context) (*Held, error) {
	return m.session.acquire(ctx, request{name: m.name, size: lockstate.MaxHolders})
}

// TryLock acquires the lock for writing without waiting. It fails with Busy if the lock is held.
func (m *RWMutex) TryLock(ctx context.Context) (*Held, error) {
	return m.session.acquire(ctx, request{name: m.name, size: lockstate.MaxHolders, try: true})
}

// RLock waits until the lock is acquired for reading. It fails as [Mutex.Lock] does.
func (m *RWMutex) RLock(ctx context.Context) (*Held, error) {
	return m.session.acquire(ctx, request{name: m.name, size: lockstate.MaxHolders, shared: true})
}

// Semaphore is a lock that allows a fixed number of holders at the same time.
type Semaphore struct {
	Mutex
	size int
}

// Semaphore returns the semaphore that is stored under the key name in the session's bucket. size
// is the number of holders, from 1 to 1,000. All users of the semaphore must pass the same size.
func (s *Session) Semaphore(name string, size int) *Semaphore {
	return &Semaphore{*s.Mutex(name), size}
}

// Lock waits until a slot is acquired. It fails as [Mutex.Lock] does, and with Invalid if the
// semaphore's size is out of range.
func (m *Semaphore) Lock(ctx context.Context) (*Held, error) { return m.acquire(ctx, false) }

// TryLock acquires a slot without waiting. It fails with Busy if no slot is free.
func (m *Semaphore) TryLock(ctx context.Context) (*Held, error) { return m.acquire(ctx, true) }

func (m *Semaphore) acquire(ctx context.Context, try bool) (*Held, error) {
	if m.size < 1 || m.size > lockstate.MaxHolders {
		return nil, foci.Errorf(foci.Invalid, "semaphore size %d: want 1 to %d", m.size, lockstate.MaxHolders)
	}
	return m.session.acquire(ctx, request{name: m.name, size: m.size, shared: true, try: try})
}

// Election elects one leader at a time. The leader publishes a value, such as its address. As with
// [Mutex], a former leader may not know yet that it has been replaced.
type Election struct {
	session *Session
	name    foci.Name
}

// Election returns the election that is stored under the key name in the session's bucket.
func (s *Session) Election(name string) *Election { return &Election{s, s.lock(name)} }

// Campaign waits until the caller is the leader, and publishes value. To resign, call
// [Held.Unlock]. Campaign fails as [Mutex.Lock] does, and with TooLarge if value exceeds 1 KiB.
func (e *Election) Campaign(ctx context.Context, value string) (*Held, error) {
	return e.session.acquire(ctx, request{name: e.name, size: 1, value: value})
}

// Leader returns the leader's value and fence. It fails with NotFound if there is no leader.
func (e *Election) Leader(ctx context.Context) (value string, f client.Fence, err error) {
	l, _, err := e.session.read(ctx, e.name)
	switch {
	case err != nil:
		return "", f, err
	case len(l.Holders) == 0:
		return "", f, &foci.Error{Kind: foci.NotFound, Op: "leader", Where: e.name.String(), Msg: "the election has no leader"}
	}
	h := &l.Holders[0]
	return h.Value, client.Fence{Lock: e.name.String(), Token: h.Token}, nil
}
