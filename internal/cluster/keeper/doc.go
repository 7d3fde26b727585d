// Package keeper changes the layout by compare-and-set on its epoch: the layout is the one
// value of a state machine that hashicorp/raft replicates on the keepers, the nodes of
// [layout.Layout.KeeperIDs]. Every node of a layout has a [Keeper]; only keepers have a
// directory and run raft.
//
// A raft server is named by its node and by the birth of its directory. A keeper refuses
// messages for another birth, so one that has lost its directory never votes as its former
// self: it joins again as a new server. The first keeper bootstraps the cluster of servers
// once all have answered that they have no state (bootstrap.go); the leader then keeps
// the servers equal to the keepers of the committed layout (members.go).
//
// Messages between keepers may be lost, repeated and reordered.
//
// Goroutines: one per Keeper (run.go); a running server has those of raft and of Pebble, and
// one that passes committed layouts to Config.Adopt. Locks: state.mu and transport.mu
// are never held together, nor while a callback of Config runs; transport.installing is
// held while raft installs a snapshot; no other lock of this package is taken under store.saving.
package keeper
