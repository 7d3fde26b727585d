// Package topology builds layout changes and describes the state of nodes and backends. The commands
// and the web console both use it, so they apply the same checks and use the same words.
//
// The checks that protect data, such as the rule that a group keeps at least one backend, run on the
// node that receives a change.
//
// The package has no goroutines and no locks.
package topology
