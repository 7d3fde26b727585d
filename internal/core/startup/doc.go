// Package startup decides how a node starts. It chooses the keys, the layout and the identity, and matches directories
// to disks. Every kind of start uses it: foci serve with or without a list of disks, foci survive, containers and pods.
//
// The node directory holds the node's own keys, identity and layout. A "copy" is the layout that a node also stores on
// each of its disks. "Rivals" are directories whose labels name the same disk. A "namesake" is a member of the cluster
// that has the same name as the starting node. A "foreign node" has another cluster key, and expects a member of its
// own cluster at the node's address. A node "adopts" its disks when it gives their cluster a new key, because the old
// key is lost.
//
// [Decide] maintains these invariants:
//
//  1. Among several rivals, the node uses a directory only if that directory provably has all data of the other rivals,
//     or has replaced them. Otherwise the node uses none of them.
//  2. The node starts with the newest layout that it can see. A single machine must see a majority of its disks to be
//     sure of that.
//  3. An error message advises erasing a directory only if all of the disk's data has moved to other disks.
//  4. The node creates no disk in a directory that may be the mount point of an unmounted disk, and does not recreate a
//     disk that may only be unplugged.
//  5. If a node has seen its namesake running, the node can replace that namesake only with a new invitation or an
//     empty node directory.
//  6. A refused start changes no disk, layout or keeper.
//  7. After a crash between any two writes, the next start makes the same decision.
//  8. A node with a layout in its node directory starts without a response from any other node.
//  9. A new node puts its node directory on temporary storage only with the operator's consent.
//  10. A node that has stopped because a foreign node contacted it does not start again until the operator intervenes.
//  11. A node adopts disks only at the operator's request, and only if their cluster has no other machine.
//
// The package has no state, goroutines or locks. The caller must:
//
//  1. Lock the node directory, and gather the [Facts] without writing anything.
//  2. Call [Decide], and perform the plan's [Plan.Writes] in order.
//  3. If the plan's action is neither [Start] nor [Refuse], perform the action, add its result to the facts, and repeat step 2.
//  4. If [Plan.IsNew] is set, wait for [Plan.Hold] before serving clients, and call [Plan.Yields] whenever a foreign
//     node connects.
package startup
