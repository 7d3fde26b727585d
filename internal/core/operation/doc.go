// Package operation runs a process's operations from start to result. It connects each
// operation's quorum machine, which decides what to request, to the shared transaction machine,
// which delivers the replica requests.
//
// The [Machine] has no goroutines, locks or clock. Its methods take an event and the time, and
// append effects to a slice. Production and the simulator use the same machine. The caller (the
// shell) holds one lock around every call, and does the following, in order:
//
//  1. Create the machine with [New], and report each change of reachability with
//     [Machine.PeerUp], [Machine.PeerDown] or [Machine.RouteChanged].
//  2. Call [Machine.Start] for each operation.
//  3. Release the lock and carry out the returned effects, in any order.
//  4. For each [Send] effect, call [Machine.Delivered] exactly once. For a [NeedLayout] effect,
//     fetch the layout and call [Machine.Replan].
//  5. At the time that [Machine.NextWake] returns, call [Machine.Progress] for each attempt
//     that [Machine.ToPoll] returns, and then call [Machine.Tick].
//  6. On [Answer], return the result to the requester. Keep the payload until [Idle].
//  7. At shutdown, call [Machine.Closing] to cut background requests short, and then
//     [Machine.Close].
//
// # Events
//
//	Start            an operation begins
//	Sent, Delivered  the channel of an attempt, and its outcome
//	Progress         the bytes of a long attempt that were transferred
//	PeerUp, PeerDown a node became reachable or unreachable
//	RouteChanged     the paths to nodes may have changed
//	Replan           the layout that an operation needed
//	Tick             the time of NextWake has come
//	GiveUp, Close    the caller gives up, or the process ends
//
// # Effects
//
//	Send        send a request; exactly one Delivered follows, after which its body is not read
//	Cancel      the response to an attempt is not needed; its Delivered may say Canceled
//	Answer      return an operation's result to its caller; exactly one for each operation
//	Idle        an operation has no open attempt or request, so its payload may be freed; always the last effect
//	NeedLayout  an operation waits until Replan gives it a layout of at least this epoch
//
// # Timeouts
//
// An operation ends at its deadline. An operation that stores a long payload may also have a [ProgressTimeout], which
// restarts whenever enough replicas make progress.
//
// # Forwarding
//
// If [txn.Config] enables forwarding, a payload is sent only once for all of its replicas, and the
// attempts have a Ticket. The shell sends such an attempt as a copy request if [Attempt.IsCopy] reports
// true, and otherwise as the upload to the forwarder. The shell reports the outcome of a copy request
// like that of a relayed request. It calls [Machine.Uploaded] after each [Machine.Progress], so that
// the machine can recognize a slow forwarder.
//
// # The outcome of an attempt
//
// A link reports one of four outcomes for each attempt ([txn.AttemptOutcome]): not sent, refused, lost or
// answered. Whether a mutation may have been applied depends only on that outcome and, for a
// refusal, on [foci.Kind.NotApplied]. A response to any attempt finishes the replica request. A
// stalled request is resent on another channel.
package operation
