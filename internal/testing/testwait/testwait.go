// Package testwait lets tests wait for other goroutines or processes. A failure reports what
// was awaited and the last observed state.
//
// Prefer waiting for an event, such as a channel, a callback or the exit of a process. If only
// the timers of the tested code matter, use testing/synctest. Use [Until] for state that can
// only be polled.
package testwait

import (
	"errors"
	"testing"
	"time"
)

// The pause between polls of [Until] is the time waited so far divided by pauseDivisor, so that a long wait
// uses little CPU time and still ends promptly. The pause lies between shortestPause and longestPause. After a slow
// poll, such as one that runs a command, the pause lies between one and slowPollFactor times the poll's duration.
const (
	shortestPause  = time.Millisecond
	longestPause   = 100 * time.Millisecond
	pauseDivisor   = 10
	slowPollFactor = 8
)

// Until calls check until it returns nil, and returns how long that took. After
// timeout it fails the test with what was awaited and the last error.
func Until(t testing.TB, timeout time.Duration, what string, check func() error) time.Duration {
	t.Helper()
	began := time.Now()
	for {
		pollStart := time.Since(began)
		err := check()
		pollEnd := time.Since(began)
		if err == nil {
			return pollEnd
		}
		if pollStart >= timeout { // measured before check, so that a slow machine gets a final poll
			t.Fatalf("after %v: %s: %v", timeout, what, err)
		}
		poll := pollEnd - pollStart
		time.Sleep(max(shortestPause, poll, min(pollEnd/pauseDivisor, max(longestPause, slowPollFactor*poll))))
	}
}

// True is like Until for a boolean condition.
func True(t testing.TB, timeout time.Duration, what string, holds func() bool) {
	t.Helper()
	Until(t, timeout, what, func() error {
		if holds() {
			return nil
		}
		return errNot
	})
}

var errNot = errors.New("the condition is false")

// Return runs do and returns its result. It fails the test if do has not returned
// after timeout.
func Return[T any](t testing.TB, timeout time.Duration, what string, do func() T) T {
	t.Helper()
	done := make(chan T, 1)
	go func() { done <- do() }()
	return Receive(t, timeout, what, done)
}

// Receive returns the next value of a channel, or its zero value once the channel
// is closed. It fails the test if there is none after timeout.
func Receive[T any](t testing.TB, timeout time.Duration, what string, c <-chan T) T {
	t.Helper()
	late := time.NewTimer(timeout)
	defer late.Stop()
	select {
	case v := <-c:
		return v
	case <-late.C:
		t.Fatalf("after %v: %s: no value was received", timeout, what)
		panic("unreachable")
	}
}
