// Package fsreplica keeps a copy of a file system in another cluster, as a series of snapshots.
//
// A replica is a file system with a state object and without a session counter, so all mounts must be read-only until
// [Promote] has run. Its snapshots use the generations and the block IDs of the source, and are stored like any other
// snapshots. [Replica.Send] takes these steps:
//
//  1. Take a temporary snapshot of the source, and claim the replica for its generation.
//  2. Stage the pages that differ, and the list of the blocks that have become garbage. Copy the new blocks.
//  3. Commit by compare-and-set on the state. The commit fails if another sender has claimed the replica.
//  4. Apply the commit: save each old page for the earlier snapshots, store the staged page, and add the
//     snapshot to the catalog. Any process can repeat this step.
//  5. Free the objects that only removed snapshots need.
//
// With these invariants, a sender does no harm if it crashes, or if it continues after another sender has taken over:
//
//  1. Claims have increasing generations, and only the newest claim can commit.
//  2. Pages change only in step 4, by compare-and-set, and only to a higher generation.
//  3. A block is copied only after a staged page refers to it, so the next sender can find the blocks of a failed
//     round.
//  4. A block is deleted only after a committed snapshot has stopped using it. No later snapshot uses it again.
//
// A page can be absent from one snapshot and reappear in a later snapshot. An absent page is therefore kept as a vacant
// page, which has no rows. It is deleted by compare-and-set when no snapshot needs it.
//
// The package starts goroutines only within a call. No other lock is taken while one of its mutexes is held.
package fsreplica
