// Package lock provides distributed locks, semaphores and leader elections on top of Foci, and a
// way to watch an object for changes.
//
// Two processes may both believe that they hold a lock. This happens when one of them, or its
// clock, is paused for longer than its session's TTL and then continues without checking the time.
// No lock service can prevent this. Use fencing tokens for safety: each holder gets a token greater
// than those of all earlier holders, and a write with a [client.Fence] is applied only if the
// object has seen no greater token.
//
//	session, err := lock.NewSession(ctx, s, "jobs", 10*time.Second)
//	held, err := session.Mutex("nightly").Lock(ctx)
//	_, err = s.Put(ctx, report, r, size, client.PutOptions{Fence: held.Fence()})
//	err = held.Unlock(ctx)
//
// A lock is an object that is updated by compare-and-set. It is available as long as a quorum of its replicas is
// available, and there is no separate service to run. Every holder and waiter has a [Session], a lease that it renews
// by rewriting an object. When a waiter sees no renewal for the session's TTL, it expires the session, and the lock
// passes to the next waiter. Each process measures time with its own clock; clocks of different machines are never
// compared.
//
// Each Session has one goroutine for renewals. A failed acquisition or Unlock starts another
// goroutine that removes its entry from the lock. The only mutex is Session.mu, and no other code
// is called while it is held.
package lock
