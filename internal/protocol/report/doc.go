// Package report declares the status reports of a Foci process: its backends, background tasks, links and
// transactions. Their JSON form is both the status response of a node and the output of foci --json. A
// release may add fields, but never removes or renames a field.
//
// The report types of package client are generated from every file of this package except this one, so
// their names and comments are public. After a change, run
//
//	go generate ./internal/protocol/report
//
// Package client cannot use aliases instead: go doc would not show the fields, and apidiff reports a
// released type that moves to another package as an incompatible change.
package report

import "time"

//go:generate go test -run TestClientTypesAreCurrent -update

// LatencyBounds returns the upper bounds of all buckets of [Latencies] except the last.
func LatencyBounds() [len(latencyBounds)]time.Duration { return latencyBounds }
