// Package repair makes two replicas agree on one object. Nodes use it to deliver hints, for anti-entropy, and on behalf
// of readers. A [Repair] runs these operations, and stops as soon as one of them brings the replicas into agreement:
//
//  1. Compare the two replicas, and copy the records that either lacks. This step is enough for most objects. It fails
//     with Outbid if a replica has promised to reject a record, or if the replica's content is in doubt.
//  2. Fetch the object's name, which determines the groups of the object.
//  3. Compare all groups. A replica accepts a record despite its promise if enough groups hold the record.
//  4. Confirm the content by a compare-and-set (package paxos), with a ballot above the states that were compared.
//     If the content cannot be stored again, confirm it in place, which needs all groups; see in_place.go.
//  5. Compare the two replicas again.
//
// Step 3 succeeds although one replica's content is in doubt, provided that enough other replicas are sure of the
// content. A reader's quorum may not include those replicas, so a repair for a reader skips step 3 if the content is in
// doubt. A repair of a single replica also skips step 3, because its only purpose is to resolve a doubt.
//
// The caller does the following, in order:
//
//  1. Call [New].
//  2. Call [Repair.Next], and run the returned operation like any [quorum.Machine], until Out.Done is set.
//  3. Repeat step 2 until Next returns nil.
//  4. Call [Repair.Result]. If Result.InPlace is set, clear the doubt of the replica in the group Job.One.
//
// The package has no goroutines, locks or clock.
package repair
