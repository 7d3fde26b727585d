// Package objectlock decides which records a replica accepts from a client in a bucket with object lock.
// docs/internals/object-lock.md explains the design.
//
// A version has a lock [Record], a small object that only storage nodes change, by compare-and-set. The
// record holds the version's retention, its legal hold and a fingerprint of its content, or says that the
// version is released for deletion. A released record stays released until [NewRemove] removes it.
//
// To store a record that is not a repair by a storage node, a replica does the following, in order:
//
//  1. Call [Statements], and drop the statements for which [IsKnown] is true.
//  2. Run [NewAdmit]. Refuse the record if it fails.
//  3. Store the record under the epoch of its request.
//
// A writer inside a storage node runs [NewVouch] before it sends a record, and then *vouches* for the record. A replica
// may skip step 2 only for a record for which [IsVouched] is true. It then skips the step if [IsFullyVouched] is true
// or [Admission.NeedsCheck] is false.
//
// A replica serves a [wire.ObjectLock] request with [NewRead], [NewCheckDeletion] or [NewChange].
//
// Invariants:
//
//  1. A replica stores an erasure only after the version's lock record is released. A change of the lock
//     is a compare-and-set on the same record, so it either precedes the release or fails.
//  2. A lock record is released only if it has no legal hold. In addition, its retention must be bypassed or must have
//     ended by the clocks of a quorum.
//  3. Every record that holds a version's content matches the fingerprint in the version's lock record.
//  4. The record that a Keep fact names has the content of the fact's version, and is stored on a quorum.
//  5. A lock is acknowledged only after a quorum has a Keep fact for the version. No later header can then make the
//     version look like a change that lost to another ballot.
//  6. A chunk is replaced only after its upload is dead; see package claims.
//  7. A lock record is removed only if it is released or its lock has ended. A removal therefore cannot shorten a retention.
//  8. If a client lacks the admin right, the retention that it asks for is within the [Maximum], by the clocks of a
//     quorum.
//  9. A deletion or a change of a lock that its caller sees refused never takes effect. The caller's side of this rule
//     is in [quorum.Stages.Vouch] and [quorum.LockCall].
//
// The machines need the rights of a storage node. They use the plan of the bucket that holds the version, and they set
// the scope of their requests themselves. The package has no goroutines, locks or clock.
package objectlock
