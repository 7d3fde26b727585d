// Package damage tracks the records in a backend's log that fail their checksums, so that they
// can be reported and repaired from another group. Reads of such records fail with Corrupt.
//
// A [List] holds up to [MaxListed] records and only counts the rest. No other lock is taken
// under List.mu, and the package starts no goroutines.
package damage
