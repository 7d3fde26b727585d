// Package chunkgc frees the chunks of large objects that nothing references: those of abandoned
// uploads, and those of replaced or deleted content. It also destroys old tombstones, and the other records that deleted data leaves;
// see leftovers.go.
//
// A large object's manifest record references an upload, whose chunks are stored elsewhere on the ring.
// Package claims defines when those chunks may be freed. The [Collector] runs that protocol:
//
//   - [Collector.Admit] and [Collector.Referenced] are the replica's side of the protocol.
//   - When a backend stops keeping a manifest record, the collector removes the object's claims and frees the
//     chunks that no other object uses. Compaction keeps the manifest record until then, so a crash loses no work.
//   - A slow sweep starts from the chunks, and finds the uploads that never got a manifest record. It examines an
//     upload only when the upload is too old to be in progress. For a chunk in use, it reads only index rows. The
//     chunk's backend and the manifest record's backends keep those rows in the same order.
//   - [Collector.Request] releases expired manifest records and sweeps immediately. It can abort younger uploads.
//
// Releases up to 0.3.0 had no reference records, and freed an unreferenced upload by its age, after they had raised the
// watermark to the upload's expiry (ADR 0084). A manifest record with an old upload therefore needs a proof that the
// chunks still exist; see [Collector.checkReferences].
//
// Safety does not depend on synchronized clocks. Clocks are compared only to refuse an upload that has outlived its
// bucket, and that check has a margin of half a day by default; see [Collector.mayBeSwept].
//
// Goroutines: [Collector.Run] starts a bounded number and waits for them, and so does
// [Collector.Admit]. No lock of this package is held while another is taken.
package chunkgc
