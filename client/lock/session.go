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
	"github.com/foci-store/foci/internal/core/lockstate"
)

// Session is how a process shows that it lives. It holds and waits for locks of one bucket. When it
// ends, because the process did or could not reach a quorum for its TTL, its locks go to others.
type Session struct {
	store  *client.Session
	bucket string
	id     string
	began  time.Time // what the times of lease and lookout count from, on the monotonic clock
	ended  context.Context
	end    context.CancelCauseFunc
	idle   chan struct{} // closed when nothing is renewed any more

	mu    sync.Mutex // guards the fields below
	lease lockstate.Lease
	known map[foci.Name]known
}

// known is the content of a lock's object as this session has seen it last.
type known struct {
	text    []byte
	version foci.Version
}

// mostKnown bounds the locks whose state a session remembers.
const mostKnown = 256

// NewSession begins a session with locks in a bucket. Each of its locks goes to others a ttl after the
// process was stopped, from one second to one hour. It is renewed four times as often.
//
// It needs the right to read and write the bucket.
func NewSession(ctx context.Context, store *client.Session, bucket string, ttl time.Duration) (*Session, error) {
	if err := lockstate.CheckTTL(ttl); err != nil {
		return nil, err
	}
	s := &Session{store: store, bucket: bucket, id: rand.Text(), began: time.Now(), idle: make(chan struct{}), known: map[foci.Name]known{}}
	sent := s.now()
	if err := s.renew(ctx); err != nil {
		return nil, err
	}
	s.lease = lockstate.Begin(ttl, sent)
	s.ended, s.end = context.WithCancelCause(context.Background())
	go s.run()
	return s, nil
}

// errEnded is why a session ends that was not closed.
var errEnded = &foci.Error{
	Kind: foci.Unreachable, Msg: "the session has ended: it could not be renewed in time, and its locks may have other holders",
	Fix: "begin a new session and acquire them again",
}

var errClosed = foci.Errorf(foci.Closed, "the session was closed")

func (s *Session) now() time.Duration { return time.Since(s.began) }

// TTL is how long the session lasts without a renewal.
func (s *Session) TTL() time.Duration { return s.lease.TTL }

// Done is closed when the session has ended: at 0.8 TTL after its last renewal, so before others take
// over, if this process was not stopped.
func (s *Session) Done() <-chan struct{} { return s.ended.Done() }

// Err is nil while the session lives, and then why it ended.
func (s *Session) Err() error {
	s.mu.Lock()
	over := s.now() >= s.lease.End()
	s.mu.Unlock()
	if over { // the goroutine that ends it may not have run yet
		s.end(errEnded)
	}
	return context.Cause(s.ended)
}

// Close ends the session. Its locks go to others at once, or after the TTL if ctx ends before that
// is stored. Unlock them first if they are to go in order.
func (s *Session) Close(ctx context.Context) error {
	s.end(errClosed)
	<-s.idle
	_, err := s.store.Remove(ctx, s.object(s.id))
	return err
}

// object is the object of a session. It is renewed by plain puts: its version tells of them.
func (s *Session) object(id string) foci.Name {
	return foci.Name{Bucket: s.bucket, Key: ".sessions/" + id}
}

func (s *Session) renew(ctx context.Context) error {
	text := strings.NewReader(`{"session":"` + s.id + `"}`)
	_, err := s.store.Put(ctx, s.object(s.id), text, text.Size(), client.PutOptions{})
	return err
}

// run renews the session until it ends.
func (s *Session) run() {
	defer close(s.idle)
	failed := time.Duration(0)
	for s.Err() == nil {
		s.mu.Lock()
		due, end := s.lease.Due(), s.lease.End()
		s.mu.Unlock()
		timer := time.NewTimer(max(min(due, end)-s.now(), failed))
		select {
		case <-timer.C:
		case <-s.ended.Done():
			timer.Stop()
			return
		}
		sent := s.now()
		ctx, cancel := context.WithTimeout(s.ended, end-sent)
		err := s.renew(ctx)
		cancel()
		if failed = 0; err != nil {
			failed = min(s.lease.TTL/20, end-s.now())
			continue
		}
		s.mu.Lock()
		if sent < s.lease.End() { // others may have taken over since
			s.lease.Renewed(sent)
		}
		s.mu.Unlock()
	}
}

// look reads the sessions of some entries, and returns those that have ended.
func (s *Session) look(ctx context.Context, eyes *lockstate.Lookout, of []lockstate.Entry) (map[string]bool, error) {
	eyes.Keep(of)
	ended := map[string]bool{}
	for i := range of {
		e := &of[i]
		if _, seen := ended[e.Session]; seen || e.Session == s.id {
			continue
		}
		before := s.now()
		info, err := s.store.Stat(ctx, s.object(e.Session))
		if err != nil && !errors.Is(err, foci.NotFound) {
			return nil, err
		}
		ended[e.Session] = eyes.Saw(e.Session, info.Version, time.Duration(e.TTL)*time.Millisecond, before, s.now())
	}
	return ended, nil
}
