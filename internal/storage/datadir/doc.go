// Package datadir manages a backend's data directory: its identity, its format and its small files. Call [Lock],
// then [Open], and then [Dir.RaiseFormat] before the first write.
//
// A [Dir] owns these files:
//
//   - backend.json holds the backend's ID, the disk generation and the directory's format.
//   - left.json lists the token ranges and buckets whose records a replay must ignore.
//   - runs lists the runs that have written the log. A run lasts from an open of the directory to its close.
//   - takeover.json holds the progress of a range transfer.
//
// A Dir also tracks the log positions by which a node detects a rolled-back directory.
//
// The package has no goroutines. Dir.fileMu orders the writes of backend.json, left.json and runs. It is held while
// [Config.WriteRefusal] runs, so that function must not block.
package datadir
