// Package feed follows the changes of a bucket. Foci has no global log, so a [Follower] reads the log of every backend
// in the bucket's groups. docs/internals/change-feed.md explains the protocol.
//
// A round has two phases:
//
//  1. Read the next page of each backend's log ([wire.Changes]).
//  2. Ask the owners of each record whether they hold it ([wire.Locate]). Report the record once a quorum holds it.
//
// A backend is "drained" in a round if its page reaches the end of its log. A listed record is "open" until it is
// "settled", which means that the follower has finished with it. The follower keeps these invariants:
//
//  1. A record is settled only after it was reported while a quorum held it, or if it predates the feed. A read
//     that follows the report therefore sees the record, or a later one.
//  2. The saved cursor never advances past a record that is not settled.
//  3. [Batch.Through] advances to a time only under two conditions. A quorum of each token range's owners had no more
//     records. In addition, every unsettled record that may have been acknowledged by that time has been reported.
//  4. The follower reports a gap if some quorum of a token range has no owner with a complete log.
//
// The caller does the following, in order:
//
//  1. Call [Start], or [Resume] with a saved cursor.
//  2. Call [Follower.Round] with the newest layout, and run the machine like any [quorum.Machine]. Run one round at a time.
//  3. Act on the round's [Batch], and then save its cursor.
//  4. Go to step 2. Pause first, unless [Batch.More] is set.
//
// A replica builds its responses with [Page] and [Locate]. The package does no I/O and has no goroutines, locks or clock.
package feed
