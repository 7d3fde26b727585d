// Package chunkgc frees the chunks of large objects that nothing references: those of abandoned
// uploads, and those of replaced or deleted content. It also destroys old tombstones.
//
// A large object's head record references ("names") an upload, whose chunks are stored elsewhere on
// the ring. The [Collector] on a chunk's owner frees the chunk in three steps:
//
//  1. Ask every group of the object whether any retained record references the upload.
//  2. If none does, ask again in the next round. This time each replica first raises the watermark
//     of the object's token range to the time at which the upload expired.
//  3. If there is still no reference, overwrite the chunk with an empty record.
//
// After step 2 no new reference can appear. A head that references the upload for the first time
// has a version either below the watermark or past the upload's expiry, and a replica rejects both
// (see [Collector.Admit]).
//
// Safety does not depend on synchronized clocks. A replica computes an upload's age from the
// versions of the chunks and the head, and a watermark never moves back.
//
// Goroutines: the package starts none; [Collector.Run] works on its caller's. commits.mu guards two
// counters, and no other lock is taken under it.
package chunkgc
