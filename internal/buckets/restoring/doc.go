// Package restoring keeps background tasks away from the records that a restore is loading.
//
// The package has no state, goroutines or locks.
package restoring
