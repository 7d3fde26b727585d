// Package store implements a backend: the durable storage in one directory on one disk. Records
// are appended to a log of segments (package segment). An index (package index) maps objects to
// log positions and can be rebuilt from the log. Call [Open], write with [Backend.Put], read
// with [Backend.Query] and [Backend.Fetch], and finish with [Backend.Close].
//
// A record becomes visible to readers only after its fsync. Writes use group commit: while one
// batch is being fsynced, the next batch collects in the queue and the previous batch is
// applied to the index.
//
// A delete is stored as a record, called a tombstone. Before tombstones are destroyed, the
// watermark of their id range is raised durably, so that a late repair cannot bring back the
// deleted data.
//
// After [Backend.Adopt], a backend rejects writes that were routed by an outdated layout. The
// cutoff is a position in the log, so a token range can move to another backend without losing
// a write. [Ranges.Forget] then deletes the local copy of the range.
//
// A record with an encryption mark is encrypted before it is queued and decrypted when it is served
// (package envelope). Recovery, compaction, scrubbing and garbage collection need no key.
//
// A large record may be stored as a shard or stub; see [record.Form]. A write can replace one form by
// another; see [committer.replaceForm]. Only [Forms], [Backend.Inspect] and [wire.FetchStored] show forms.
//
// Two types from other packages appear throughout: a [record.ReplicaState] summarizes this replica's
// records of one object, and a [ring.TokenRange] is an interval of object id prefixes.
//
// # Parts
//
// [Backend] opens and closes the directory and provides the record API. It is built from parts that
// own their state and locks. No part refers to the Backend; parts.go gives each part the other parts
// that it needs. The exported parts are reached through accessors, such as [Backend.Hints].
//
//   - [PromiseStore] holds the compare-and-set promises and writes promises.json.
//   - [HintStore] stores hints and coordinates their delivery.
//   - [Directory] holds the disk generation and writes backend.json.
//   - [Ranges] deletes token ranges that have moved away (left.json) and saves the progress of
//     a range transfer (takeover.json).
//   - [WatermarkStore] reads and raises watermarks.
//   - [Garbage] finds garbage collection candidates and destroys tombstones.
//   - [Compaction] controls the compactor, which reclaims disk space.
//   - [Integrity] controls the scrubber, lists damaged records and repairs them.
//   - [Forms] lists and reads the shards, stubs and full copies of buckets with erasure coding.
//
// The other parts are internal:
//
//   - [reader] owns the index and the segment files, and looks up records.
//   - [health] tracks whether writes are accepted.
//   - [historyPolicy] decides how much of an object's history is kept.
//   - [sealer] writes the cutoff of a new layout to the log.
//   - [committer] is the only writer of the log. The other parts send it items through the queue.
//   - [applier] applies committed batches to the index, which makes them visible.
//   - [replayer] applies the log to the index at startup.
//
// # Goroutines
//
// An open backend has three workers ([committer.work]) and a watcher. A worker carries one
// batch through all of these steps:
//
//  1. Lock committer.turn and take records from the queue.
//  2. Validate the records in log order and build their index rows.
//  3. Write and fsync the batch, then unlock committer.turn.
//  4. Wait for the previous batch, then apply the rows to the index.
//  5. Run the callers' callbacks.
//
// If the index has failed or is waiting for disk space, the workers can block, and the watcher
// fails their callers instead. Workers and watcher exit when the queue is closed and empty. A
// backend that is opened on a full disk runs two other goroutines until space is available: one
// opens the index, and one waits for the result.
//
// The compactor and packages sums and scrubber each run a goroutine from the start of the
// workers until Close. They read the index like any other reader. [Compaction] and [Integrity]
// control the compactor and the scrubber; the other parts have no goroutine of their own.
//
// The done callbacks of Put and HintStore.Add run on one of these goroutines, or before the call
// returns. They may run with committer.turn held or reader.life read-locked, so a callback
// must be quick and must not call Close.
//
// # Locks
//
// Acquire locks in this order:
//
//	sums.Keeper.gate   orders a batch's changes to rows and sums against a scan's snapshot
//	reader.life        read-locked to use the index and files; write-locked to close or replace the index
//	committer.turn     the log writer and the plan
//	PromiseStore.mu    the promise table and its file
//	pendingBatches.mu  batches that are in the log but not yet in the index
//	HintStore.mu       hints that are being stored, delivered or deleted
//	commitBatch.mu     the result of a batch, and duplicates that wait for it
//	queue.mu           records that are accepted but not yet visible
//	sharedLive.mu      live record counts per segment
//	rowCacheSlot.mu    one slot of the lookup cache
//	Directory.fileMu   writes to backend.json and left.json
//	destroyedList.mu   writes to the list of destroyed records
//
// None of these locks is taken under the compactor's locks (compactor.mu, inFlightCopies.mu and
// originals.mu). Everything else belongs to one goroutine, is set before the backend is shared, or
// is atomic.
package store
