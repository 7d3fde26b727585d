// Package space accounts for the free space on a backend's disk, and divides the reserve among the kinds of writes. A
// [Disk] owns the reason why the last write did not fit.
//
// The package has no goroutines or locks.
package space
