// Package txn delivers replica requests over an unreliable network.
//
// A [ReplicaRequest] is the part of one transaction or query that goes to one replica.
// Each transmission of the request is an attempt. A request stalls when no response arrives in
// time, and is then resent until its resend counter reaches zero. While its peer is unreachable
// the request is parked, and it is resent when the peer returns. Every request has a deadline
// and finishes exactly once, with a response or with an error that lists the attempts.
//
// Resending is safe because every request is idempotent: a store that already has the version
// with the same content acknowledges it again. A resend may therefore take any path, and
// replicas need not remember recent requests.
//
// Large payloads queue in a send window for each peer and class. A queued request does not
// stall. The window shrinks while the peer reports overload. A [Line] decides which upload of a
// process submits its next chunk.
//
// The [Machine] has no goroutines, locks or clock. Its methods take an event and the time, and
// append effects to a slice. The caller (the shell) holds one lock around every call, and does
// the following, in order:
//
//  1. Create the machine with [New]. Report reachability with [Machine.PeerUp],
//     [Machine.PeerDown] and [Machine.RouteChanged] whenever it changes.
//  2. Call [Machine.Submit] for each request.
//  3. Carry out the returned effects, in any order. For [Transmit] and [Ask], send the message
//     and call [Machine.Sent].
//  4. Report transferred bytes with [Machine.Progress] and [Machine.Advanced], and the result
//     of each attempt with [Machine.Delivered].
//  5. Call [Machine.Tick] at the time that [Machine.NextWake] returns.
//  6. On a [Finish] effect, pass the [Outcome] to the requester.
//  7. Call [Machine.Close] at shutdown.
//
// # How a request ends
//
//	answer, or Have says stored     success
//	the replica refuses             its error: StaleLayout, NotReady, Conflict, …
//	counter at zero                 Stalled
//	no path to the owner            NoRoute, at once, unless a mutation may already be there
//	deadline, cancel or close       OutcomeUnknown for a mutation that may have been applied; else
//	                                Canceled or Closed as told; else the last obstacle: Unreachable, NoRoute,
//	                                Busy, or Stalled when the peer was silent
//
// After each failure Outcome.MayApply reports whether the mutation may have been
// applied, or may still be.
package txn
