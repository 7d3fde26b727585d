// Package container prepares and looks after a node that sets itself up: the node of foci serve with a list of disks, the
// node of foci container, which is configured by environment variables, or a pod of the Helm chart. The "volume" is the
// node's own directory.
//
// The caller does the following, in order:
//
//  1. Call [PrepareDisks], [PrepareSingle] or [PreparePod]. They carry out the decision of package startup, and put the
//     cluster key and the layout on the volume. PrepareSingle and PreparePod also write [Node.ConfigFile].
//  2. Pass the node's settings to [Node.Complete] and its configuration to [Node.Apply], start the node, and call [Node.Check].
//     Except for a pod, do all this between [Node.Begin] and [Node.End].
//     Call [Node.Started] before the node's listeners open. The node then adds itself and its new disks to the
//     layout, and creates the declared users and buckets. For foci survive, call [Node.Survive] instead.
//  3. When a pod is asked to stop, call [Pod.Drain] while its node still runs.
//
// [PrepareUpgrade] runs apart from these steps, in the chart's pre-upgrade hook.
//
// The settings choose the placement only for a new cluster. A node that joins or restarts follows the layout, because
// an administrator can switch the placement at any time. No operator is present to confirm a node's request, so a node
// never accepts a lower tolerance from the planner. A node switches the placement only if it joins a forming cluster
// with FOCI_GROUP.
//
// # Goroutines
//
// [Node.Started] starts one goroutine for each background task, and [Node.End] or [Pod.Drain] waits for them. The inspection of
// each named disk has its own goroutine, which a hung disk can block forever.
//
// # Locks
//
// volume.mu is held while the volume's state is written, and never with another lock.
package container
