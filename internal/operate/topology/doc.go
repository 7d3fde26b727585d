// Package topology administers nodes and disks: it reads and changes the layout, controls healing and background tasks,
// and describes the state of nodes and backends. The commands and the web console both use it, so they apply the same
// checks and use the same words.
//
// The checks that protect data, such as the rule that a group keeps at least one backend, run on the
// node that receives a change.
//
// The JSON form of the results is the output of foci --json and of the HTTP API, so a release may add fields, but never
// removes or renames a field.
//
// The package has no state and no locks. Calls that query several nodes start goroutines, which end with the call.
package topology
