// Package fsadmin reports the state of a file system and removes file systems. It reads and deletes the
// stored objects directly, so it also works for a file system that cannot be mounted.
//
// Its functions start goroutines for parallel requests, and return when all of them have ended. The
// package has no locks.
package fsadmin
