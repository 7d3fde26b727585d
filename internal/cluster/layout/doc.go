// Package layout defines the placement of objects: nodes, backends and their points on
// the ring, buckets and their groups, under an epoch. A layout is sent and stored as
// JSON; [Snapshot] is its form for lookups. Both are immutable and need no locks. The
// package has no goroutines.
//
// [Layout.Change], [Layout.SwitchMove], [Layout.FinishMove], [Layout.CancelMove] and
// [Layout.Claim] each return the next layout, or refuse with a remedy. docs/adr/0036 tells
// how data follows.
package layout
