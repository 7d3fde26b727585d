// Package regroup plans how a bucket moves to other groups while it serves requests.
//
// A change is a series of steps, and each step adds or removes one group. A step therefore always leads from an odd
// number of groups to an even number, or the reverse. Every quorum of the even set contains a quorum of the odd set, so
// no group is ever out of quorum:
//
//   - A step to an odd set is safe at once. Every acknowledged write and every promise is already on a
//     quorum of that set.
//   - After a step to an even set, an earlier write or promise may be on only half of the groups. Every
//     quorum still finds the write, but the next step could lose the write. The set is unsettled until
//     the stages [Merge] and [Inherit] have copied the write or promise to a quorum.
//
// These invariants hold:
//
//  1. A step from an unsettled set can only undo the step that led to the set.
//  2. While a set is unsettled, refills and range moves merge from the previous set ([Change.Sources]).
//  3. While a set is unsettled, a record on only half of its groups does not count as visible to every proposer.
//  4. A joining group first drops any records that it has from an earlier time in the bucket.
//  5. No tombstone is destroyed and no chunk is freed during the change, and every group keeps its records.
//
// The package has no goroutines, locks or clock. The caller does the following, in order:
//
//  1. Call [Start], and store the [Change] in the layout.
//  2. Let each backend of [Change.Workers] do the work of the current [Stage].
//  3. When [Change.Ready] is true, call [Change.Advance], and commit the result as the next layout. If
//     [Change.Groups] or [Change.Previous] has changed, the layout must make all older requests stale.
//  4. Repeat from step 2 until the stage is [Finished]. Then let the other groups drop their records.
package regroup
