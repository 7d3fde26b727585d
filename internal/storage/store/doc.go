// Package store implements a backend: the durable storage in one directory on one disk. Records
// are appended to a log of segments (package segment). An index (package index) maps objects to
// log positions and can be rebuilt from the log. Call [Open], write with [Backend.Put], read
// with the methods of [reads.API], and finish with [Backend.Close].
//
// A record becomes visible to readers only after its fsync; see package commit.
//
// A delete is stored as a record, called a tombstone. Before tombstones are destroyed, the
// watermark of their id range is raised durably, so that a late repair cannot bring back the
// deleted data.
//
// After [Backend.Adopt], a backend rejects writes that were routed by an outdated layout. The
// cutoff is a position in the log, so a token range can move to another backend without losing
// a write. [Ranges.Forget] then deletes the local copy of the range.
//
// A record with an encryption label is encrypted before it is queued and decrypted when it is served
// (package atrest).
//
// A large record may be stored as a shard or stub; see [record.Form]. A write can replace one form by another. Only
// [reads.Forms], [reads.API.Inspect] and [wire.FetchStored] reveal the form in which a record is stored.
//
// Two types from other packages appear throughout: a [record.ReplicaState] summarizes this replica's
// records of one object, and a [ring.TokenRange] is an interval of object id prefixes.
//
// # Parts
//
// [Backend] opens and closes the directory and provides the record API. It is built from parts that
// own their state and locks. No part refers to the Backend; parts.go gives each part the other parts
// that it needs. Most parts are packages beside this one, which docs/internals/storage-engine.md lists.
// This package keeps the services that combine several of those parts:
//
//   - [Ranges] deletes token ranges and buckets that have moved away. It owns the progress of sweeps.
//   - [WatermarkStore] reads and raises watermarks.
//   - [Garbage] finds garbage collection candidates and destroys tombstones. It owns a cache of manifest listings.
//   - [Integrity] repairs damaged records. It owns the scrubber and the list of known damage.
//   - [complianceDates] owns the latest compliance retention of each bucket.
//
// # Goroutines
//
// Packages commit, backfill, compactor, summarizer, sums and scrubber run goroutines from the moment that the backend accepts
// writes until Close. A backend that is opened on a full disk runs two other goroutines until space is
// available: one opens the index, and one waits for the result.
//
// The done callbacks of [Backend.Put] and [hints.Store.Add] run on one of the committer's goroutines, or before
// the call returns. They may run with committer.turn held or Reader.life read-locked, so a callback
// must be quick and must not call Close.
//
// # Locks
//
// Acquire the locks of the parts in this order:
//
//	sums       Keeper.gate        orders a batch's changes to rows and sums against a scan's snapshot
//	reader     Reader.life        read-locked to use the index and files; write-locked to close or replace the index
//	commit     committer.turn     the log writer and the plan
//	promises   Store.mu           the promise table and its file
//	commit     pendingBatches.mu  batches that are in the log but not yet in the index
//	hints      Store.mu           hints that are being stored, delivered or deleted
//	commit     commitBatch.mu     the result of a batch, and duplicates that wait for it
//	commit     Queue.mu           records that are accepted but not yet visible
//	reader     sharedLive.mu      live record counts per segment
//	reader     rowCacheSlot.mu    one slot of the lookup cache
//	datadir    Dir.fileMu         writes to backend.json and left.json
//	destroyed  List.mu            writes to the list of destroyed records
//
// None of these locks is taken under the locks of package compactor, or under manifestListings.mu or
// complianceDates.mu. Everything else belongs to one goroutine, is set before the backend is shared, or
// is atomic.
package store
