// Package check validates a history of client operations against Foci's documented guarantees.
// The checkers are pure functions. The simulator and the cluster tests both use them.
package check
