// Package diskgen decides whether a directory is the right copy of its backend's disk. A wrong copy must stay out of quorum,
// because it would report acknowledged objects as missing.
//
// A "copy" is one directory of a backend. Its "generation" ([foci.Birth]) is random, and changes when the copy is found
// to lack data. A "run" is the part of a log that was written between an open and a close, and has a random ID. A "sync
// point" is a generation, a durable log position, and the latest runs up to that position. Each storage node is an
// "observer": its [Memory] holds the latest sync points of all backends. An "opening" is the period from one open of a
// directory until its close. To "renew" a copy is to give it a new generation. A backend "accuses" its "siblings", the
// other backends of its disk, when its own log proves that the mounted disk is a wrong copy.
//
// The rule is: the right copy contains every sync point of the generation that last served. [History.Contains] applies the rule,
// and [Validator.Decide] turns the result into a verdict and an action. These invariants hold:
//
//  1. A sync point is published only after its position and its run are durable. A crash therefore never makes a disk lack
//     a sync point.
//  2. An observer advances a sync point only on a report from the right opening. That opening must have published the
//     sync point, or have found it in its own log. A copy that is out of quorum publishes no sync point. A wrong copy
//     therefore cannot erase the evidence against it.
//  3. If one backend of a disk lacks a sync point, all backends on that copy of the disk count as rolled back.
//  4. The verdict is stored on the wrong copy, in one write that renews its generation and accuses the disk's other
//     backends. The verdict belongs to the copy and not to the backend, so it does not affect another copy of the same
//     backend.
//  5. A renewed copy is out of quorum until its refill ends. Until then, its predecessor (the copy that served before)
//     is treated like a disk that was offline. The predecessor may return without a refill if an observer confirms it
//     and no observer contradicts it.
//  6. The predecessor never returns without a refill if the wrong copy has acknowledged a write, or if the refill has
//     ended.
//  7. A wrong copy is renewed and merged only if its log is a prefix of the log that reached the sync point. Any other
//     copy has "diverged": it may have been written in another cluster, whose overwrites and deletes would win a merge.
//     The node stores that verdict on each open backend of the disk, and closes them. An operator then orders the node
//     either to set the files aside or to merge them.
//
// The package has no goroutines, locks or clock. The caller does the following, in order:
//
//  1. Call [Place.Screen] before opening a directory. After opening it, store [History.Begin] in the directory.
//  2. Pass the open copies to [NewValidator] or [Validator.Add]. Then, and whenever a log has grown, consult the node's own memory
//     with [Validator.Recall], [Validator.RecordSyncPoints] and [Validator.Remember].
//  3. Send [Validator.Report] to the other nodes, which call [Memory.Observe]. Pass each response to [Validator.RecordResponse],
//     and then send the reports of [Validator.Acknowledge].
//  4. Let a backend join quorums only while its verdict is [InQuorum]. Call [Validator.AdmitWrite] before each write
//     from a client.
//  5. Perform the decided [Action] whenever a response arrives or the layout changes.
package diskgen
