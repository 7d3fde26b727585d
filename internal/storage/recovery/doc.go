// Package recovery brings a backend's index up to date with its log at startup. [Recover] does these steps:
//
//  1. Replay the synced records that the index lacks. For an empty index, this is a rebuild.
//  2. Rewrite the manifest if necessary, and migrate the directory's format.
//  3. Copy the tail of the log, whose fsync may have failed, into a new segment.
//  4. Finish the removals of segments that compaction began.
//  5. Write the length note.
//
// [InMemory] replaces these steps on a full disk, so that the backend can serve reads while Recover waits for space.
//
// A call owns its index and its plan, and hands both to the caller in a [State]. The package has no goroutines or locks.
package recovery
