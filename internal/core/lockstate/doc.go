// Package lockstate holds the logic of distributed locks. A [Lock] is the content of one
// object, which clients change by compare-and-set. It lists the holders and waiters, and has a
// fencing token that only grows. A [Lease] tells a holder when it must assume that it has lost
// its locks. A [Lookout] tells other clients when they may take over. Neither compares the
// clocks of two machines.
//
// The package has no goroutines, locks or clock. A client does the following, in order:
//
//  1. Store a session and call [Begin]. Renew the session at [Lease.Due] and call
//     [Lease.Renewed]. Stop using its locks at [Lease.End].
//  2. Read the lock's object with [Decode], or call [New] if there is none. Call
//     [Lock.Request], and store [Lock.Encode] by compare-and-set. Repeat this step after a
//     conflict.
//  3. Until [Lock.Holder] returns the client's entry, read the sessions in [Lock.Ahead] and pass them to [Lookout.Saw].
//     Remove ended sessions with [Lock.Expire], again by compare-and-set.
//  4. Call [Lock.Release], and store the result in the same way.
package lockstate
