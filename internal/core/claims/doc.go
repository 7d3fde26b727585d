// Package claims decides when the chunks of an upload may be freed, although the manifest records of several
// objects may reference them. ADR 0084 explains the design.
//
// An upload may have a reference [Record], a small object that changes only by compare-and-set. It lists the objects
// that claim the upload. A missing record implies a single claim by the *origin*, which is the object whose name is
// stored in the chunks. A record without claims is *dead*, and never accepts another claim. A claim is *closing* while
// a collector checks whether it can be removed.
//
// [NewRemove] removes a dead record once the upload is too old to be completed. The upload is then *behind the fence*:
// a missing record proves nothing, and a manifest record is accepted only with a proof that the chunks still exist. ADR
// 0172 explains the proofs.
//
// To store a manifest record for which [NeedsAdmission] is true, a replica does the following, in order:
//
//  1. Call [Flights.Begin].
//  2. Run [NewAdmit] for each upload of the manifest record. Refuse the manifest record if one of them fails.
//  3. Store the manifest record, and wait until it is visible or has failed.
//  4. Call [Flights.End].
//
// To respond to a [wire.Referenced] request, a replica does the following, in order:
//
//  1. Refuse unless it has the request's epoch and the object's token range is not moving.
//  2. Refuse if [Flights.Has] reports the object and the upload.
//  3. Report the object's base, and then whether a kept record references the upload.
//
// A collector runs [NewRelease] to remove one claim, and frees the chunks if the result is [Dead].
//
// Invariants:
//
//  1. A claim is removed only if it has stayed closing the whole time. That time starts before the first replica is
//     asked for references, and ends with the removal.
//  2. An admission that begins after a claim was closed makes the claim active again. An admission
//     that began earlier is in flight or has stored its manifest record. Both cases block the removal.
//  3. A claim is removed only after every replica has the newest base that any replica reported. A repair needs no
//     admission, so it may still copy a manifest record whose claim was released. That record is then older than the
//     base, and becomes only history.
//  4. A dead record is removed only after every replica has freed the first chunk, and only by a
//     tombstone that puts the upload behind the fence.
//
// The machines send requests about both the record and the object, so they need the rights of a member. They run with
// the scope of the reference record and the plan of the upload's bucket.
//
// The package has no goroutines, locks or clock.
package claims
