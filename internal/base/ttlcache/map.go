// Package ttlcache provides a cache that limits the number and the age of its entries.
package ttlcache

import (
	"context"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

// Map is a cache with two generations. When the newer generation is full, the older one is dropped.
// A Map is safe for concurrent use. Its mutex is never held with another lock or during I/O.
type Map[V any] struct {
	generationSize int           // generationSize is the capacity of one generation.
	ttl            time.Duration // ttl is the time to live of an entry.
	loads          singleflight.Group

	mu                sync.Mutex
	current, previous map[string]entry[V] // guarded by mu
	forgotten         int                 // calls of Forget; guarded by mu
}

type entry[V any] struct {
	value V
	at    time.Time
}

// New returns a cache that holds up to 2*generationSize entries. An entry expires after ttl.
func New[V any](generationSize int, ttl time.Duration) *Map[V] {
	return &Map[V]{generationSize: generationSize, ttl: ttl, current: map[string]entry[V]{}}
}

type refreshingKey struct{}

// Refreshing returns a context with which [Map.Find] also reloads an entry that is older than a quarter of its time to
// live. Other callers get the old entry until it is replaced or expires.
func Refreshing(ctx context.Context) context.Context {
	return context.WithValue(ctx, refreshingKey{}, true)
}

// Find returns the value of a key. On a miss it calls the load callback, once for all concurrent
// callers, and caches the result unless the callback fails or Forget is called meanwhile.
func (m *Map[V]) Find(ctx context.Context, key string, now time.Time, load func(context.Context) (V, error)) (V, error) {
	if e, known := m.get(key, now); known && (now.Sub(e.at) <= m.ttl/4 || ctx.Value(refreshingKey{}) == nil) {
		return e.value, nil
	}
	for {
		// The result of another caller's slow load may have expired before this call began.
		if e, err := m.load(ctx, key, now, load); err != nil || now.Sub(e.at) < m.ttl {
			return e.value, err
		}
	}
}

// load calls the callback, or waits for a running call. The entry's time is the start of that call.
func (m *Map[V]) load(ctx context.Context, key string, now time.Time, load func(context.Context) (V, error)) (entry[V], error) {
	found, err, _ := m.loads.Do(key, func() (any, error) {
		m.mu.Lock()
		forgotten := m.forgotten
		m.mu.Unlock()
		// The first caller may be canceled while other callers wait for the same result.
		v, err := load(context.WithoutCancel(ctx))
		m.mu.Lock()
		defer m.mu.Unlock()
		if err == nil && m.forgotten == forgotten {
			m.set(key, v, now)
		}
		return entry[V]{v, now}, err
	})
	return found.(entry[V]), err
}

// Get returns the cached value of a key, if there is one.
func (m *Map[V]) Get(key string, now time.Time) (V, bool) {
	e, known := m.get(key, now)
	return e.value, known
}

func (m *Map[V]) get(key string, now time.Time) (entry[V], bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e, ok := m.current[key]
	if !ok {
		e, ok = m.previous[key]
	}
	if !ok || now.Sub(e.at) >= m.ttl {
		return entry[V]{}, false
	}
	return e, true
}

// Set caches the value of a key.
func (m *Map[V]) Set(key string, value V, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(key, value, now)
}

// set is Set for a caller that holds m.mu.
func (m *Map[V]) set(key string, value V, now time.Time) {
	if len(m.current) >= m.generationSize {
		m.current, m.previous = map[string]entry[V]{}, m.current
	}
	m.current[strings.Clone(key)] = entry[V]{value, now} // A substring could keep a request's headers alive.
}

// Forget removes a key from the cache, and keeps running lookups from caching their results.
func (m *Map[V]) Forget(key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgotten++
	m.loads.Forget(key)
	delete(m.current, key)
	delete(m.previous, key)
}
