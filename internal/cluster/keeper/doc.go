// Package keeper changes the layout by compare-and-set on its epoch. The layout
// is the only value of a state machine that hashicorp/raft replicates across
// the keepers, which are the nodes in [layout.Members.KeeperIDs]. Every node of
// a layout calls [Start] and may call [Keeper.Propose], but only keepers have a
// directory and run Raft.
//
// A Raft server is identified by its node and by the disk generation of
// its directory. A keeper rejects messages addressed to another generation. A
// keeper that has lost its directory therefore never votes under its old
// identity; it rejoins as a new server. A keeper deletes a damaged directory (damage.go), and rejoins in the same way.
//
// The first keeper bootstraps the Raft cluster once all keepers have reported that they have no
// Raft log (bootstrap.go). From then on, the leader keeps the Raft membership equal to the keepers
// of the committed layout (members.go). Messages between keepers may be lost, duplicated and
// reordered.
//
// # Goroutines
//
// Each Keeper has one goroutine (run.go). A running server adds the goroutines of Raft and Pebble, and one goroutine
// that passes committed layouts to Host.Adopt.
//
// # Locks
//
// state.mu and transport.mu are never held together, or during a call to [Host].
// transport.installing is held while Raft installs a snapshot. store.saving is taken before
// store.writing.
package keeper
