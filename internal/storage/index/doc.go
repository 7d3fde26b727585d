// Package index maps ids, versions and keys to positions in the log of a backend. Its
// rows are in Pebble, ordered so that a range of ids, the versions of an object and
// the keys of a bucket are each one scan. It owns the format of the rows.
//
// The index is derived from the log alone, and stores the position up to which it has
// applied the log (the cursor, in [Meta]). After a crash the log is applied from the
// cursor, after the loss of the index from the beginning. So Pebble has no write-ahead
// log: the backend's log is synced, and a second one would double the bytes written by
// a put.
//
// A commit puts its rows into a table in memory, which readers ask before Pebble. A
// full table is frozen and written, sorted, to one file that Pebble takes over at
// once, with the cursor and the counts that belong to its rows; meanwhile a new table
// takes rows. When both are full a commit waits. Nothing is ever written to Pebble
// otherwise, so the index on the disk is always that of one commit.
//
// # Goroutines and locks
//
// All methods may be called at the same time, but for [Rows], which one goroutine
// fills, and commits, of which one runs at a time. Opening, each spill and closing
// run on goroutines of their own: when the disk is full they wait for space, and
// when Pebble gives up they never end. The caller goes on then.
//
// Locks, never held together:
//
//	Index.mu    the tables; held for writing by commits, for reading by look-ups and scans
//	order.mu    the sorted keys of a table
//
// Pebble takes scheduler.mu under its own locks.
//
// Index.trouble is an atomic, and Index.gone, closed once, ends all waiting.
package index
