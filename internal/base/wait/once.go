package wait

import "sync/atomic"

// Once is like [sync.Once] for a function that waits for a timer, a channel or the network. See [Mutex] for the reason.
type Once struct {
	mu   Mutex
	done atomic.Bool // done is set after f has returned. Later calls, such as each read of a segment, take no lock.
}

// Do calls f unless Do has been called before. No call of Do returns before f has returned.
func (o *Once) Do(f func()) {
	if o.done.Load() {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.done.Load() {
		defer o.done.Store(true)
		f()
	}
}

// OnceValues is like [sync.OnceValues] for a function that needs a [Once].
func OnceValues[T any](f func() (T, error)) func() (T, error) {
	var once Once
	var value T
	var err error
	return func() (T, error) {
		once.Do(func() { value, err = f() })
		return value, err
	}
}

// OnceValue is like [sync.OnceValue], but its callers wait for a [Mutex].
func OnceValue[T any](f func() T) func() T {
	var once Once
	var result T
	return func() T {
		once.Do(func() { result = f() })
		return result
	}
}
