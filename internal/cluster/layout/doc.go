// Package layout defines where objects are placed: the nodes, the backends and
// their points on the ring, and the buckets and their groups. Each version of
// the layout has an epoch. A [Layout] is sent and stored as JSON, and a
// [Snapshot] indexes it for lookups. Both are immutable and need no locks. The
// package has no goroutines.
//
// Methods that change a layout return the next layout, or an error with a
// remedy. A backend takes over token ranges in three steps:
//
//  1. [Layout.Change] creates a [Move]. The backend copies data while the old
//     owners keep serving it. [Layout.CancelMove] can still undo the move.
//  2. [Layout.SwitchMove] transfers ownership. The backend stays out of quorum
//     for those ranges until it has caught up with enough old owners.
//  3. [Layout.FinishMove] removes the move, and the backend joins quorums.
//
// [Layout.Claim] starts at step 2 for a backend whose directory was lost. See
// docs/adr/0036 for how the data is transferred.
//
// A birth ([foci.Birth]) is a disk generation: a random ID that distinguishes a
// directory from its replacement. A lineage is the sequence of layouts
// between two recoveries of the keepers.
package layout
