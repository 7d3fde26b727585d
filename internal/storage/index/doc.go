// Package index maps ids, versions and keys to locations in a backend's log, and defines the format of its rows. The
// rows are stored in Pebble. They are ordered so that an id range, the versions of an object and the keys of a bucket
// each take one scan. With the detail rows (see [Fill]), listings and garbage collection do not need to read the log.
// To write, fill the [Rows] from [Index.NewRows] and commit them.
//
// The index is derived entirely from the log. It stores the log position that it has applied, called the cursor (see
// [Meta]). After a crash, the backend replays the log from the cursor. If the index is lost, the backend replays the
// log from the beginning. Pebble's write-ahead log is disabled, because it would double the bytes that a put writes.
//
// # Write path
//
//  1. A commit adds its rows to an in-memory table. Readers check it first, then a small cache
//     of Pebble's rows ([recentRows]), and then Pebble.
//  2. A full table is frozen, and a new table takes further commits. If both are full, commits
//     wait.
//  3. The frozen table is spilled: it is written to one sorted file, including its cursor and
//     counts, which Pebble ingests atomically.
//
// Nothing else writes to Pebble, so the index on disk always matches exactly one commit.
//
// # Goroutines and locks
//
// An Index is safe for concurrent use, but only one commit may run at a time, and only one goroutine may fill a Rows.
// Opening, spilling and closing run on their own goroutines, because they block on a full disk and never return after a
// fatal Pebble error. In those cases, the caller stops waiting for the goroutine.
//
// These locks are never held together:
//
//	Index.mu  the tables; write-locked by commits, read-locked by lookups and scans
//	order.mu  the sorted keys of a table
//
// A commit takes absentRuns.mu under Index.mu. Pebble takes scheduler.mu under its own locks. Closing the channel Index.gone ends all
// waiting.
package index
