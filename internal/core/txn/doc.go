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
// A payload that goes to several replicas may be sent only once, to a forwarder that copies it to the
// others. Each replica still has its own request and sends its own response. See
// [Machine.SubmitShared] and [ForwardConfig].
//
// The [Machine] has no goroutines, locks or clock. Its methods take an event and the time, and
// append effects to a slice. The caller (the shell) holds one lock around every call, and does
// the following, in order:
//
//  1. Create the machine with [New]. Report reachability with [Machine.PeerUp],
//     [Machine.PeerDown] and [Machine.RouteChanged] whenever it changes.
//  2. Call [Machine.Submit] for each request, or [Machine.SubmitShared] for the requests of one
//     payload.
//  3. Carry out the returned effects, in any order. For [Transmit] and [Ask], send the message
//     and call [Machine.Sent].
//  4. Report transferred bytes with [Machine.Progress], [Machine.Advanced] and [Machine.Uploaded],
//     and the result of each attempt with [Machine.Delivered].
//  5. Call [Machine.Tick] at the time that [Machine.NextWake] returns.
//  6. On a [Finish] effect, pass the [Outcome] to the requester.
//  7. Call [Machine.Close] at shutdown.
//
// # How a request ends
//
//   - It succeeds if the replica responds without an error, or if a Have response says that the
//     record is stored.
//   - It fails with the replica's error, such as StaleLayout, NotReady or Conflict, if the replica
//     refuses the request.
//   - It fails with Stalled if the resend counter reaches zero.
//   - A delegated request fails early, with the same errors as at its deadline, if its peer is
//     unreachable or stays busy.
//   - It fails with NoRoute at once if there is no path to the owner, unless the request is a
//     mutation that may already have reached the replica.
//   - A request with a MaxOutage also fails with NoRoute if its node has been unreachable for that long.
//   - At its deadline, or on Cancel or Close, a mutation that may have been applied fails with
//     OutcomeUnknown. Any other request fails with Canceled after Cancel, and with Closed after
//     Close. At the deadline it fails with the most recent cause of delay: Unreachable, NoRoute,
//     Busy, or Stalled if the peer was silent.
//
// After each failure Outcome.MayApply reports whether the mutation may have been
// applied, or may still be.
package txn
