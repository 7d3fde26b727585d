// Package space accounts for the free space on a backend's disk, and divides the reserve among the kinds of writes. A
// [Disk] owns the reason why the last write did not fit.
//
// A [Pool] applies one size limit to the backends of a disk. It measures their files on a short-lived goroutine.
// Lock Pool.measuring before Pool.mu.
package space
