// Package sums keeps the digest sums of one backend (package digest), a tree for each set of
// groups on which buckets are: it adds every
// change of the index, saves the sums at an orderly end, and scans the index when
// there are none that can be used.
//
// Sums and rows change together: the worker that enters rows holds Keeper.gate until both have
// changed. A scan goes through the index by ranges of ids. It takes the gate to begin a
// range, so that what it reads is the state at one moment, and every change of the
// range after that moment is added. So a scan holds no snapshot for long, and changes go
// on meanwhile.
//
// A Keeper has one goroutine, the scan, from Start to Stop, and [Sets] has one while the sets
// change. Locks, in this order: Keeper.gate, that of set 0 first, which the goroutine of the index holds while it commits (and for ever, if
// the index fails meanwhile); then Keeper.mu, which is held briefly.
package sums
