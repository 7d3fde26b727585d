// Package wait pauses a goroutine until a time has passed, a context ends, or another goroutine leaves a slow section.
//
// It owns no state and starts no goroutine.
package wait
