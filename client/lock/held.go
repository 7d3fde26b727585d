package lock

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/lockstate"
)

// Held is a lock that was acquired.
type Held struct {
	session *Session
	name    foci.Name
	id      string
	token   uint64
	sent    bool // sent is true if the acquisition request might have been added to the lock's queue.
}

// Fence returns the holder's fencing token. A write that passes it in [client.PutOptions] or
// [client.Condition] is applied only if no later holder has written to the object with its own
// token.
func (h *Held) Fence() client.Fence { return client.Fence{Lock: h.name.String(), Token: h.token} }

// Done returns a channel that is closed when the session ends and the lock is therefore lost.
func (h *Held) Done() <-chan struct{} { return h.session.Done() }

// Unlock releases the lock to the next waiter. If h has already lost the lock, Unlock fails with
// PreconditionFailed and does not affect the new holder. After any other error, the session retries
// the release in the background until the session ends.
func (h *Held) Unlock(ctx context.Context) error {
	wasHeld := false
	_, _, err := h.session.update(ctx, h.name, func(l *lockstate.Lock, repeated bool) (bool, error) {
		dropped := l.Release(h.id)
		wasHeld = dropped || repeated
		return dropped, nil
	})
	switch {
	case err != nil:
		h.session.abandon(h.name, h.id)
		return err
	case !wasHeld:
		return &foci.Error{Kind: foci.PreconditionFailed, Op: "unlock", Where: h.name.String(), Msg: "the lock was not held: other clients considered the session expired, or the lock was already unlocked"}
	}
	return nil
}

// request describes an attempt to acquire a lock.
type request struct {
	name   foci.Name
	size   int
	shared bool
	value  string
	try    bool // do not wait
}

// minCheckInterval is the minimum interval at which a waiter checks the sessions that are ahead of it in the queue. A
// waiter checks four times within the shortest of their TTLs. The lock object itself is not polled, because its
// replicas report changes.
const minCheckInterval = time.Second

func checkInterval(ahead []lockstate.Entry) time.Duration {
	shortestTTL := int64(lockstate.MaxTTL / time.Millisecond)
	for i := range ahead {
		shortestTTL = min(shortestTTL, ahead[i].TTL)
	}
	return max(time.Duration(shortestTTL)*time.Millisecond/4, minCheckInterval)
}

// acquire waits until the lock is acquired, the session ends, or ctx ends.
func (s *Session) acquire(ctx context.Context, q request) (*Held, error) {
	if err := errors.Join(q.name.Validate(), s.Err()); err != nil {
		return nil, err
	}
	if len(q.value) > lockstate.MaxValue {
		return nil, foci.Errorf(foci.TooLarge, "the value has %d bytes, the limit is %d", len(q.value), lockstate.MaxValue)
	}
	e := lockstate.Entry{ID: rand.Text(), Session: s.id, TTL: s.TTL().Milliseconds(), Shared: q.shared, Value: q.value}
	h := &Held{session: s, name: q.name, id: e.ID}
	both, end := context.WithCancelCause(ctx) // This context is also canceled when the session ends.
	defer end(nil)
	defer context.AfterFunc(s.ended, func() { end(s.Err()) })()
	err := h.wait(both, e, q)
	if err == nil {
		err = s.Err()
	}
	if err != nil {
		if h.sent {
			s.abandon(q.name, e.ID)
		}
		return nil, &foci.Error{Kind: foci.KindOf(err), Op: "lock", Where: q.name.String(), Msg: err.Error(), Err: foci.Cause(err)}
	}
	return h, nil
}

// errHeld is the error of TryLock when the lock is taken.
var errHeld = foci.Errorf(foci.Busy, "the lock is held by another owner")

// wait joins the lock's queue and waits until h holds the lock.
func (h *Held) wait(ctx context.Context, e lockstate.Entry, q request) error {
	l, v, err := h.session.update(ctx, h.name, func(l *lockstate.Lock, _ bool) (bool, error) {
		if err := l.Request(e, q.size); err != nil {
			return false, err
		}
		if q.try && l.Holder(e.ID) == nil {
			return false, errHeld
		}
		h.sent = true
		return true, nil
	})
	lookout := new(lockstate.Lookout)
	for seen := v; err == nil; {
		if mine := l.Holder(e.ID); mine != nil {
			h.token = mine.Token
			return nil
		}
		if !l.Waits(e.ID) {
			return foci.Errorf(foci.Unreachable, "other clients considered this session expired, so it lost its place in the lock's queue")
		}
		seen, err = h.awaitChange(ctx, l, lookout, seen)
		for err == nil {
			if l, v, err = h.session.read(ctx, h.name); foci.KindOf(err) != foci.NoQuorum || ctx.Err() != nil {
				break
			}
			err = pause(ctx, maxBackoffAttempt) // Too few replicas respond. Stay in the queue and retry.
		}
		if seen.Less(v) {
			seen = v
		}
	}
	return err
}

// awaitChange waits until the lock may have changed since the given version. Meanwhile it checks the
// sessions ahead in the queue and removes those that have expired.
func (h *Held) awaitChange(ctx context.Context, l *lockstate.Lock, lookout *lockstate.Lookout, seen foci.Version) (foci.Version, error) {
	ahead := l.Ahead(h.id)
	for {
		soon, cancel := context.WithTimeout(ctx, checkInterval(ahead))
		v, err := h.session.store.Await(soon, h.name, seen)
		cancel()
		if err == nil || ctx.Err() != nil || foci.KindOf(err) != foci.Canceled {
			return v, err
		}
		ended, err := h.session.checkSessions(ctx, lookout, ahead)
		if err != nil {
			continue // Without a quorum, the sessions' state is unknown, and no session can be renewed either.
		}
		gone := func(session string) bool { return ended[session] }
		for _, dead := range ended {
			if dead {
				_, _, err := h.session.update(ctx, h.name, func(l *lockstate.Lock, _ bool) (bool, error) { return l.Expire(gone), nil })
				if foci.KindOf(err) == foci.NoQuorum && ctx.Err() == nil {
					err = nil // Another waiter, or a later attempt, will remove the sessions.
				}
				return seen, err
			}
		}
	}
}

// abandon removes an abandoned entry from a lock in the background. It retries until it succeeds or
// the session ends, because the lock would otherwise pass to an entry that nobody waits for.
//
// abandon writes the lock even if it does not find the entry. The canceled write that adds the entry may still be in
// flight, and could add the entry later. Writing a new version of the object makes that write's condition fail.
func (s *Session) abandon(n foci.Name, id string) {
	go func() {
		for mayWrite := true; s.Err() == nil; {
			_, _, err := s.update(s.ended, n, func(l *lockstate.Lock, _ bool) (bool, error) { return l.Release(id) || mayWrite, nil })
			if err == nil {
				return
			}
			// If the replicas refuse this write permanently, they have also refused the write that adds the entry, so
			// there is nothing to remove.
			mayWrite = !slices.Contains([]foci.Kind{foci.Denied, foci.Invalid, foci.TooLarge}, foci.KindOf(err))
			select {
			case <-time.After(minCheckInterval):
			case <-s.ended.Done():
			}
		}
	}()
}
