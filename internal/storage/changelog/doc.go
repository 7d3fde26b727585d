// Package changelog serves the change feed, which reads the log in order; see package feed. The backend keeps no state
// for a follower. Instead:
//
//  1. A copy of a record stores the position of the original in its Origin field.
//  2. A watermark is written before tombstones are destroyed. Its Origin is the latest log position at which one of
//     those tombstones arrived.
//  3. The backend remembers the position after which compaction has removed nothing; see [reader.Visible.Intact].
//
// The package has no state, goroutines or locks.
package changelog
