// Package link keeps the channels to one peer open, and finds a channel for requests that have none
// or whose channel was lost.
//
// The [Machine] does no I/O, and has no goroutines, locks, clock or random source of its own.
// The caller (the shell) owns the open channels and sends most requests without the machine. It
// serializes all calls, and does the following, in order:
//
//  1. Call [New] and [Machine.SetAddrs]. Call [Machine.Member] to keep the link up while idle.
//  2. Carry out the effects of every call, in order. Report the result of each [Dial] with
//     [Machine.Opened] or [Machine.DialFailed].
//  3. Call [Machine.Submit] for a request whose class has no open channel.
//  4. When a channel closes, call [Machine.Lost], and then [Machine.Move] for each of its
//     unanswered requests.
//  5. Call [Machine.Beat] at a fixed interval, and [Machine.Tick] at the time that
//     [Machine.NextWake] returns.
//  6. Call [Machine.Remove] to close the link.
//
// Channels are independent. When a channel is lost, its unanswered requests move to another channel
// of the same class, or to the channel that is dialled in its place. Nothing is resumed: messages
// are idempotent, so a moved request is simply sent again.
//
// When a class should move to another route table ([path.Addresses.Better]), a new channel is
// dialled in that table for each of its slots. The old channel is retired: it gets no new
// requests, and is closed when its requests have finished.
//
// A peer is up while a channel to it is open. When the last channel is lost, the peer becomes suspect, and the link
// dials it in each of its route tables. If these dials fail, the peer is down, and requests to it fail as unreachable.
package link
