package wait

import "sync"

// Mutex is a lock for a critical section that waits for a timer, a channel or the network. The simulated clock of
// testing/synctest stops while any goroutine waits for a [sync.Mutex]. With that lock, such a section would never end
// in a test. A goroutine that waits for this Mutex lets the clock run. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{} // held contains a value while the mutex is locked.
}

func (m *Mutex) slot() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}

// Lock locks m. Goroutines get the lock in the order of their calls.
func (m *Mutex) Lock() { m.slot() <- struct{}{} }

// TryLock locks m unless m is locked, and reports whether it has done so.
func (m *Mutex) TryLock() bool {
	select {
	case m.slot() <- struct{}{}:
		return true
	default:
		return false
	}
}

// Unlock unlocks m. It panics if m is not locked.
func (m *Mutex) Unlock() {
	select {
	case <-m.slot():
	default:
		panic("wait: unlock of an unlocked mutex")
	}
}
