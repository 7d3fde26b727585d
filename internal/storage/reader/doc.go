// Package reader looks up records in a backend's index and segment files. Every other part of a backend reads through
// a [Reader].
//
// A Reader owns the index, the set of open segments, a cache of recently read rows, and the [Visible] state, which
// describes the part of the log that the index reflects. Only recovery, the committer and the compactor change that
// state, except that [store.Ranges.Forget] also changes the forgotten ranges.
//
// The package has no goroutines. The lock order is Reader.life, then either sharedLive.mu or one rowCacheSlot.mu.
// [Reader.Enter] read-locks Reader.life, so a goroutine must not call it again before it has called Leave.
package reader
