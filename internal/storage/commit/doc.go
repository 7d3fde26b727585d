// Package commit is the only writer of a backend's log after recovery. The other parts of the backend put an [Item]
// into the [Queue], and client writes enter through the [Intake]. The committer, which [Start] creates, owns the open
// segment, the length note and the plan. A seal is the cutoff at a layout change: it makes the committer reject writes
// that use an older layout. If a seal cannot be written to the log, the [Sealer] keeps it in memory.
//
// A record becomes visible to readers only after its fsync. Writes use group commit: while one batch is being fsynced,
// the next batch collects in the queue and the previous batch is applied to the index.
//
// # Goroutines
//
// The committer has three workers ([committer.work]) and a watcher. A worker carries one batch through all of these
// steps:
//
//  1. Lock committer.turn and take records from the queue.
//  2. Validate the records in log order and build their index rows.
//  3. Write and fsync the batch, then unlock committer.turn.
//  4. Wait for the previous batch, then apply the rows to the index.
//  5. Run the callers' callbacks.
//
// If the index has failed or is waiting for disk space, the workers can block, and the watcher fails their callers
// instead. Workers and watcher exit when the queue is closed and empty. The Intake runs at most one more goroutine,
// while it raises the floor of an object's versions in steps.
//
// A callback may run with committer.turn held, so it must be quick.
//
// # Locks
//
// Acquire locks in this order. The comment of package store gives the complete order, with the locks of the backend's
// other parts.
//
//	committer.turn     the log writer and the plan
//	Bulk.turn          the disk, for a batch of chunks
//	pendingBatches.mu  batches that are in the log but not yet in the index
//	commitBatch.mu     the result of a batch, and duplicates that wait for it
//	Queue.mu           records that are accepted but not yet visible
package commit
