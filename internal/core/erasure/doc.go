// Package erasure holds the rules of erasure coding: the Reed-Solomon code, the states of a coded bucket, and the
// decisions that bring a replica's records into the right form. Package coded has the machines that send requests.
//
// A coded bucket has n = k+m groups, and each group has a position in the code. A replica holds each large record as
// a full copy, as the shard of its position, or as a stub without any payload ([record.Form]). The forms of a record have
// the same version and hash, so replication, repair and garbage collection treat them alike. A quorum is q = n/2+1 groups.
// A code is wide if k > q.
//
// A bucket codes the records above its [Scheme.Threshold]. If the threshold falls, the replicas shrink the affected
// full copies (replace them by shards) as they do for any other record. If the threshold rises, the replicas replace
// the affected shards by full copies, which never lowers the fault tolerance.
//
// A bucket can change its code in place. two_codes.go has the states of that conversion, and recode.go has the steps for one record.
//
// # Invariants
//
//  1. Unless disks have failed, an acknowledged record has n−max(q, k)+1 full copies, or every position has a shard or
//     a full copy. While a bucket gains the groups that its code needs, a record keeps at least the full copies that it
//     had.
//  2. A quorum holds each acknowledged record in some form. Any max(q, k) groups can decode the record.
//  3. A full copy replaces a shard, and a shard replaces a stub. A form is replaced by a smaller form only by the
//     replica itself or during a change of the code.
//  4. A replica refuses the shard of another position. Repairs and transfers between groups copy a stub instead.
//  5. Decoded content is checked against the record's hash before it is returned or stored.
//  6. A replica keeps its shard even if the record cannot be decoded.
//  7. A move finishes only when each stub has been rebuilt, or when its record is known to be unneeded.
//
// # The caller's steps
//
// A replica stores a record as follows:
//
//  1. Refuse the record if [Scheme.Admit] or [CheckReplacement] fails.
//  2. If the log has the record already, call [Replaces] to learn whether to store the new form.
//
// A replica serves a pull by calling [Scheme.ForPull] for each record. In the background, it does the following for each
// record for which [Replica.HasWork] is true:
//
//  1. Take a [Census] of the other replicas with coded.NewCensus.
//  2. Call [Replica.Decide], and carry out the [Action]. Handle the records with the lowest [Census.Spare] first.
//  3. Store the new form under the epoch of the census, so that the write fails if the scheme has changed meanwhile.
//
// The package has no state, goroutines or locks. Encoding and decoding take time, so do not call them under a shared lock.
package erasure
