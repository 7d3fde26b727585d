// Package healer runs automatic healing on a node. It performs the I/O for package healplan, and makes no decisions.
//
// On every keeper, a [Healer] repeats these steps, which form one round:
//
//  1. Load the layout, and then ask every node for the state of its disks.
//  2. Pass both to the decider. The decider runs on the other keepers too, so that its timers keep running when the
//     leader changes.
//  3. Publish the waits (the reasons why healing is not acting) for [Healer.Status], and start a forecast if one is
//     due. On the leader, log each new wait.
//  4. On the leader, commit the action as the successor of the layout from step 1, and log the action.
//
// A round writes nothing unless the decider returns an action or a new wait. The file pace.go sets the pause between
// the rounds.
//
// # Goroutines
//
// [Healer.Run] runs the rounds. Each round starts goroutines for its requests, and waits for them. A forecast
// has its own goroutine, which outlives the round but not Run.
//
// # Locks
//
// Healer.mu is never held with another lock, or during a call to [Host].
package healer
