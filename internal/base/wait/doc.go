// Package wait pauses a goroutine until a time has passed or a context ends.
//
// It owns no state, starts no goroutine and takes no lock.
package wait
