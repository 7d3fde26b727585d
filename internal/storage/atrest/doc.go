// Package atrest encrypts records before they enter the log, and decrypts them when they are served. It chooses each
// record's key from a backend's [Keys]; package envelope defines the format. Recovery, compaction, scrubbing and garbage
// collection need no key.
//
// The package has no state, goroutines or locks.
package atrest
