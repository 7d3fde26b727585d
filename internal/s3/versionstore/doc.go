// Package versionstore keeps the earlier versions of objects in buckets with versioning, and the
// delete markers among them.
//
// The current version is the object itself, as every client of the cluster sees it. Before it
// is replaced or removed, it is copied to a record in the reserved bucket:
//
//	old/BUCKET/KEY 0x01 0x01 VERSION KIND     newest first; the version is inverted
//
// The write that replaces it is a compare-and-set with the version that was copied, so of
// writes at the same time none is lost. The package has no state, goroutines or locks.
package versionstore
