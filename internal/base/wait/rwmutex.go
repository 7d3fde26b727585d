package wait

import "sync/atomic"

// RWMutex is a reader/writer lock whose waiters, like those of [Mutex], let simulated time pass. Without a writer,
// RLock and RUnlock each cost one atomic operation. A waiting writer blocks new readers. The zero value is unlocked.
type RWMutex struct {
	writer Mutex
	// readers is the number of readers, plus hasWriter while a writer holds or awaits the lock.
	readers atomic.Int64
	// drained wakes the writer after the last reader has left. The first writer creates the channel before it changes readers.
	drained chan struct{}
}

const hasWriter = -1 << 62

// RLock locks m for reading.
func (m *RWMutex) RLock() {
	if m.readers.Add(1) > 0 {
		return
	}
	m.RUnlock()
	m.writer.Lock()
	m.readers.Add(1)
	m.writer.Unlock()
}

// RUnlock undoes one call of RLock.
func (m *RWMutex) RUnlock() {
	if m.readers.Add(-1) != hasWriter {
		return
	}
	select {
	case m.drained <- struct{}{}:
	default:
	}
}

// Lock locks m for writing.
func (m *RWMutex) Lock() {
	m.writer.Lock()
	if m.drained == nil {
		m.drained = make(chan struct{}, 1)
	}
	m.readers.Add(hasWriter)
	for m.readers.Load() != hasWriter {
		<-m.drained
	}
}

// Unlock undoes Lock.
func (m *RWMutex) Unlock() {
	m.readers.Add(-hasWriter)
	m.writer.Unlock()
}
