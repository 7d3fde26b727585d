// Package ttlcache remembers what was found out lately, within a bound of entries and age.
package ttlcache

import (
	"context"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
)

// Map is such a memory. It has two halves: when the newer one is full, the older one is
// forgotten. It is safe for concurrent use; its mutex is held alone, and for no I/O.
type Map[V any] struct {
	half   int           // entries
	age    time.Duration // of an entry, at most
	asking singleflight.Group

	mu        sync.Mutex
	now, past map[string]entry[V] // guarded by mu
	forgotten int                 // calls of Forget; guarded by mu
}

type entry[V any] struct {
	value V
	at    time.Time
}

// New returns a memory of up to two halves of entries, each for a time.
func New[V any](half int, age time.Duration) *Map[V] {
	return &Map[V]{half: half, age: age, now: map[string]entry[V]{}}
}

// Find returns the value of a key. If it is not remembered, Find asks for it, once for all
// callers that wait, and remembers the answer unless the key is forgotten meanwhile.
func (m *Map[V]) Find(ctx context.Context, key string, now time.Time, ask func(context.Context) (V, error)) (V, error) {
	if v, known := m.Get(key, now); known {
		return v, nil
	}
	found, err, _ := m.asking.Do(key, func() (any, error) {
		m.mu.Lock()
		forgotten := m.forgotten
		m.mu.Unlock()
		// The caller that asks may be given up while others wait for the same answer.
		v, err := ask(context.WithoutCancel(ctx))
		m.mu.Lock()
		defer m.mu.Unlock()
		if err == nil && m.forgotten == forgotten {
			m.set(key, v, now)
		}
		return v, err
	})
	v, _ := found.(V) // it is not if V is an interface and v nil
	return v, err
}

// Get returns the value of a key, if it is remembered.
func (m *Map[V]) Get(key string, now time.Time) (V, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e, ok := m.now[key]
	if !ok {
		e, ok = m.past[key]
	}
	if !ok || now.Sub(e.at) > m.age {
		var none V
		return none, false
	}
	return e.value, true
}

// Set remembers the value of a key.
func (m *Map[V]) Set(key string, value V, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(key, value, now)
}

// set is Set for a caller that holds m.mu.
func (m *Map[V]) set(key string, value V, now time.Time) {
	if len(m.now) >= m.half {
		m.now, m.past = map[string]entry[V]{}, m.now
	}
	m.now[strings.Clone(key)] = entry[V]{value, now} // else it may keep the headers of a request
}

// Forget forgets a key, and what is being asked about it.
func (m *Map[V]) Forget(key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgotten++
	m.asking.Forget(key)
	delete(m.now, key)
	delete(m.past, key)
}
