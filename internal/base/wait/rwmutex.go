package wait

import (
	"sync"
	"sync/atomic"
)

// RWMutex is a reader/writer lock whose waiters, like those of [Mutex], let simulated time pass. It never allocates,
// and without a writer, RLock and RUnlock each cost one atomic operation. A waiting writer blocks new readers. The zero
// value is unlocked.
type RWMutex struct {
	// readers is the number of readers, plus hasWriter while a writer holds or awaits the lock.
	readers atomic.Int64

	mu      sync.Mutex // mu is held while hasWriter is added or removed.
	changed sync.Cond  // changed wakes the waiters after the writer or the last reader has left.
}

const hasWriter = -1 << 62

// RLock locks m for reading.
func (m *RWMutex) RLock() {
	if m.readers.Add(1) > 0 {
		return
	}
	m.RUnlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.readers.Load() < 0 {
		m.wait()
	}
	m.readers.Add(1)
}

// RUnlock undoes one call of RLock.
func (m *RWMutex) RUnlock() {
	if m.readers.Add(-1) == hasWriter {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.changed.Broadcast()
	}
}

// Lock locks m for writing.
func (m *RWMutex) Lock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.readers.Load() < 0 {
		m.wait()
	}
	m.readers.Add(hasWriter)
	for m.readers.Load() != hasWriter {
		m.wait()
	}
}

// Unlock undoes Lock.
func (m *RWMutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.readers.Add(-hasWriter)
	m.changed.Broadcast()
}

func (m *RWMutex) wait() {
	if m.changed.L == nil {
		m.changed.L = &m.mu
	}
	m.changed.Wait()
}
