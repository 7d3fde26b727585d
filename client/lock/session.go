package lock

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/lockstate"
)

// Session is a lease under which a process holds and waits for locks in one bucket. The session
// expires if the process exits or cannot reach a quorum for the TTL, and its locks then pass to
// other processes.
type Session struct {
	store  *client.Session
	bucket string
	id     string
	began  time.Time // began is the monotonic time base for the lease and for watching other sessions.
	ended  context.Context
	end    context.CancelCauseFunc
	idle   chan struct{} // idle is closed when the renewal goroutine has exited.

	mu    sync.Mutex // guards the fields below
	lease lockstate.Lease
	cache map[foci.Name]cachedLock
}

// cachedLock is a lock's object as the session last saw it.
type cachedLock struct {
	text    []byte
	version foci.Version
}

// maxCachedLocks limits the number of locks whose state a session caches.
const maxCachedLocks = 256

// NewSession starts a session for locks in a bucket. If the process stops, its locks pass to other
// processes after ttl, which must be between one second and one hour. The session is renewed four
// times per ttl.
//
// NewSession requires the rights to read and write the bucket. It fails with Invalid if ttl is out
// of range, and otherwise as [client.Session.Put] does.
func NewSession(ctx context.Context, store *client.Session, bucket string, ttl time.Duration) (*Session, error) {
	if err := lockstate.CheckTTL(ttl); err != nil {
		return nil, err
	}
	s := &Session{store: store, bucket: bucket, id: rand.Text(), began: time.Now(), idle: make(chan struct{}), cache: map[foci.Name]cachedLock{}}
	sent := s.now()
	if err := s.renew(ctx); err != nil {
		return nil, err
	}
	s.lease = lockstate.Begin(ttl, sent)
	s.ended, s.end = context.WithCancelCause(context.Background())
	go s.run()
	return s, nil
}

// errEnded is the error of a session that expired.
var errEnded = &foci.Error{
	Kind: foci.Unreachable, Msg: "the session has ended because it could not be renewed in time; other clients may now hold its locks",
	Fix: "start a new session and acquire the locks again",
}

var errClosed = foci.Errorf(foci.Closed, "the session was closed")

func (s *Session) now() time.Duration { return time.Since(s.began) }

// TTL is how long the session lasts without a renewal.
func (s *Session) TTL() time.Duration { return s.lease.TTL }

// Done returns a channel that is closed when the session is closed or expires. The session expires
// 0.8 TTL after its last renewal, so unless this process is paused, Done is closed before another
// process takes over its locks.
func (s *Session) Done() <-chan struct{} { return s.ended.Done() }

// Err returns nil while the session is alive. Afterwards it returns a Closed error if the session
// was closed, or an Unreachable error if it expired.
func (s *Session) Err() error {
	s.mu.Lock()
	over := s.now() >= s.lease.End()
	s.mu.Unlock()
	if over { // The goroutine that ends the session may not have run yet.
		s.end(errEnded)
	}
	return context.Cause(s.ended)
}

// Close ends the session and removes its object. Waiters take over the session's locks the next
// time they check the session, or after the TTL if the removal fails. To hand a lock over without
// that delay, unlock it before Close.
func (s *Session) Close(ctx context.Context) error {
	s.end(errClosed)
	<-s.idle
	_, err := s.store.Remove(ctx, s.object(s.id))
	return err
}

// object returns the name of a session's object. A renewal is an unconditional put, which waiters
// detect by the new version.
func (s *Session) object(id string) foci.Name {
	return foci.Name{Bucket: s.bucket, Key: ".sessions/" + id}
}

func (s *Session) renew(ctx context.Context) error {
	text := strings.NewReader(`{"session":"` + s.id + `"}`)
	_, err := s.store.Put(ctx, s.object(s.id), text, text.Size(), client.PutOptions{})
	return err
}

// hasRivals reports whether another process may be watching the session. If no process can be watching, a renewal needs
// no write. A node that joins later must watch the session for a full TTL before it can expire the session.
func (s *Session) hasRivals() bool {
	return !peer.OptionsOf(s.store).AmongNodes || peer.Of(s.store.Client()).HasRivals()
}

// run renews the session until it ends.
func (s *Session) run() {
	defer close(s.idle)
	retryDelay := time.Duration(0)
	for s.Err() == nil {
		s.mu.Lock()
		due, end := s.lease.Due(), s.lease.End()
		s.mu.Unlock()
		timer := time.NewTimer(max(min(due, end)-s.now(), retryDelay))
		select {
		case <-timer.C:
		case <-s.ended.Done():
			timer.Stop()
			return
		}
		sent := s.now()
		var err error
		if s.hasRivals() {
			ctx, cancel := context.WithTimeout(s.ended, end-sent)
			err = s.renew(ctx)
			cancel()
		}
		if retryDelay = 0; err != nil {
			retryDelay = min(s.lease.TTL/20, end-s.now())
			continue
		}
		s.mu.Lock()
		if sent < s.lease.End() { // After the lease has ended, other processes may have taken over the locks.
			s.lease.Renewed(sent)
		}
		s.mu.Unlock()
	}
}

// checkSessions reads the sessions of the given entries, and reports for each session whether it has
// expired.
func (s *Session) checkSessions(ctx context.Context, lookout *lockstate.Lookout, entries []lockstate.Entry) (map[string]bool, error) {
	lookout.Keep(entries)
	ended := map[string]bool{}
	for i := range entries {
		e := &entries[i]
		if _, seen := ended[e.Session]; seen || e.Session == s.id {
			continue
		}
		before := s.now()
		info, err := s.store.Stat(ctx, s.object(e.Session))
		if err != nil && !errors.Is(err, foci.NotFound) {
			return nil, err
		}
		ended[e.Session] = lookout.Saw(e.Session, info.Version, time.Duration(e.TTL)*time.Millisecond, before, s.now())
	}
	return ended, nil
}
