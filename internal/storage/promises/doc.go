// Package promises makes a backend's compare-and-set promises durable. Package promise decides what to promise. A
// [Store] owns the table of promises and the file promises.json.
//
// The package has no goroutines. Store.mu guards the table and is held while the file is written. No other lock is
// taken under Store.mu.
package promises
