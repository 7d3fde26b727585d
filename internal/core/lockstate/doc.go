// Package lockstate is what decides about locks. A [Lock] is the content of one object, which its
// clients change by compare-and-set: who holds it, who waits, and the fencing token, which only
// grows. A [Lease] tells a holder when to stop believing that it holds anything, and a
// [Lookout] tells the others when they may take that for granted. Neither compares clocks of two
// machines.
//
// The package is pure: no clock, goroutine or lock of its own.
package lockstate
