// Package indexdir decides where a backend's index lives, and moves the index there. The index is either in the
// backend's own directory, or in an external directory on another device. Call [Open] before the index is opened,
// and [Place.Close] after the index is closed.
//
// The file index.json in the backend's directory names the external directory, and holds a random stamp. The
// external directory holds the same stamp. These invariants keep a wrong index from being used:
//
//  1. An external index is used only if the two stamps match. Each Open replaces the stamp. The stamps therefore differ
//     if either device was restored from a copy of an earlier run, or if the backend was refilled.
//  2. A move copies the index, and then commits by replacing index.json. After a crash, either the old or the new
//     place is complete and current.
//  3. While index.json names an external directory, the backend's directory holds no index when Open returns.
//  4. The name of an external directory is never reused, so a delayed deletion cannot hit a current index.
//
// A copy of the backend's disk from the latest run has the right stamp, but a shorter log. Package recovery
// detects that case.
//
// Calls to an external device run on goroutines of their own, which are abandoned if the device hangs. The package
// has no mutexes. A file lock keeps other processes from using or deleting an external directory.
package indexdir
