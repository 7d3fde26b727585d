package lock

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/lockstate"
)

// read reads a lock's object. If the object does not exist, read returns a new lock and the zero
// version.
func (s *Session) read(ctx context.Context, n foci.Name) (*lockstate.Lock, foci.Version, error) {
	r, err := s.store.Get(ctx, n, client.GetOptions{})
	if errors.Is(err, foci.NotFound) {
		return lockstate.New(1, 0), foci.Version{}, nil
	}
	if err != nil {
		return nil, foci.Version{}, err
	}
	text, err := io.ReadAll(io.LimitReader(r, maxLock))
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, foci.Version{}, err
	}
	s.cacheState(n, text, r.Version)
	l, err := lockstate.Decode(text)
	return l, r.Version, err
}

const maxLock = 4 << 20

// cacheState caches the content and version of a lock's object.
func (s *Session) cacheState(n foci.Name, text []byte, v foci.Version) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.cache) >= maxCachedLocks {
		clear(s.cache)
	}
	s.cache[n] = cachedLock{text, v}
}

// cachedState takes a lock's state from the cache. On a cache miss it reads the object, and the fresh
// result is true.
func (s *Session) cachedState(ctx context.Context, n foci.Name) (l *lockstate.Lock, v foci.Version, fresh bool, err error) {
	s.mu.Lock()
	k := s.cache[n]
	delete(s.cache, n)
	s.mu.Unlock()
	if k.text == nil {
		l, v, err = s.read(ctx, n)
		return l, v, true, err
	}
	l, err = lockstate.Decode(k.text)
	return l, k.version, false, err
}

// update modifies a lock by compare-and-set. The change callback reports whether it modified the
// lock. After a conflict, the callback is called again with the lock's new state, and its second
// argument reports whether an earlier attempt may have taken effect.
func (s *Session) update(ctx context.Context, n foci.Name, change func(l *lockstate.Lock, repeated bool) (bool, error)) (*lockstate.Lock, foci.Version, error) {
	l, v, fresh, err := s.cachedState(ctx, n)
	repeated := false
	for attempt := 0; err == nil; attempt++ {
		if v.IsZero() {
			l, v, err = s.create(ctx, n)
		}
		if err == nil {
			changed, changeErr := change(l, repeated)
			if changed && changeErr == nil {
				text := l.Encode()
				var stored foci.Version
				if stored, err = s.write(ctx, n, text, l.Token, v); err == nil {
					s.cacheState(n, text, stored)
					return l, stored, nil
				}
			} else if fresh {
				return l, v, changeErr
			}
		}
		repeated = repeated || foci.KindOf(err) == foci.OutcomeUnknown
		if err != nil && !retryable(err) {
			break
		}
		if err = pause(ctx, attempt); err == nil {
			l, v, err = s.read(ctx, n)
			fresh = true
		}
	}
	return nil, v, err
}

// retryable reports whether a failed update should be retried with the lock's new state.
func retryable(err error) bool {
	k := foci.KindOf(err)
	return k == foci.PreconditionFailed || k == foci.Busy || k == foci.OutcomeUnknown
}

// create creates a lock's object without a holder. If an earlier object of that name was removed,
// the new lock continues its token sequence.
func (s *Session) create(ctx context.Context, n foci.Name) (*lockstate.Lock, foci.Version, error) {
	l := lockstate.New(1, 0)
	v, err := s.write(ctx, n, l.Encode(), l.Token, foci.Version{})
	if f, ok := errors.AsType[foci.Fenced](err); ok {
		l.Token = f.Token
		v, err = s.write(ctx, n, l.Encode(), l.Token, foci.Version{})
	}
	return l, v, err
}

// write stores a lock if its object still has the expected version. If that version is zero, the
// object must not exist. The write is fenced with token+1. An object remembers its fence even after
// it is removed, so a lock that is removed and created again continues its token sequence. The
// fence also makes the object strict; see [client.Strict].
func (s *Session) write(ctx context.Context, n foci.Name, text []byte, token uint64, expected foci.Version) (foci.Version, error) {
	o := client.PutOptions{IfAbsent: expected.IsZero(), IfVersion: expected, Fence: client.Fence{Lock: n.String(), Token: token + 1}}
	r, err := s.store.Put(ctx, n, bytes.NewReader(text), int64(len(text)), o)
	return r.Version, err
}

// maxBackoffAttempt is the attempt at which the backoff reaches its cap of about a quarter of a second.
const maxBackoffAttempt = 8

// retryBackoff gives the upper bound of each random pause.
var retryBackoff = backoff.Policy{First: time.Millisecond, Max: time.Millisecond << maxBackoffAttempt}

// pause waits before a retry, with randomized exponential backoff. Attempt 0 does not wait.
func pause(ctx context.Context, attempt int) error {
	maxDelay := time.Duration(0)
	if attempt > 0 {
		maxDelay = retryBackoff.Delay(attempt)
	}
	timer := time.NewTimer(rand.N(maxDelay + 1))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return foci.Errorf(foci.Canceled, "canceled while other clients were changing the lock: %w", context.Cause(ctx))
	}
}
