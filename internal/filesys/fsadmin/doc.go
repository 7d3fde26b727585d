// Package fsadmin reports the state of a file system, manages its snapshots, and removes file
// systems. Reports and removals access the stored objects directly, so they also work for a file system that
// cannot be mounted.
//
// Its functions start goroutines for parallel requests, and return when all of them have ended. No lock
// is held while another is taken.
package fsadmin
