// Package pace decides how fast background work may use a disk. A [Load] detects the requests of clients, and a
// [Limiter] makes the work rest accordingly. Each belongs to the goroutine that does the work.
//
// The package has no goroutines or locks of its own.
package pace
