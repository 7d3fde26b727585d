// Package health tracks whether a backend accepts writes. A [Monitor] owns the reasons for rejecting writes that do not
// depend on a write's size: a failed fsync, a failed index, and an index that waits for space. Package space owns the
// reserve.
//
// [Monitor.FlushIndex] starts one goroutine per call, which ends with the flush. The package has no locks.
package health
