// Package versionstore stores the noncurrent versions and delete markers of versioned buckets.
//
// The current version is the object itself, which every client of the cluster sees. Before the
// object is replaced or removed, it is copied to a record in the reserved bucket:
//
//	old/BUCKET/KEY 0x01 0x01 VERSION KIND    VERSION is inverted, so the newest sorts first
//
// The write that replaces the object is a compare-and-set on the version that was copied, so
// concurrent writes lose no version. The package has no state, goroutines or locks.
package versionstore
