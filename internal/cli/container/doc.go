// Package container prepares and looks after a node that runs in a container: the node of foci container, which is
// configured by environment variables, or a pod of the Helm chart.
//
// The caller does the following, in order:
//
//  1. Call [PrepareSingle] or [PreparePod]. They put the cluster key, the layout and a configuration file on the volume.
//  2. Start a node with [Node.ConfigFile], and call [Node.Started] before the node's listeners open. The node then adds
//     itself to the layout, and creates the declared users and buckets.
//  3. When a pod is asked to stop, call [Pod.Drain] while its node still runs.
//  4. Call [Node.Stop].
//
// The settings choose the placement only for a new cluster. A node that joins or restarts follows the layout, because
// an administrator can switch the placement at any time. Nobody can confirm a node's request, so a node never accepts
// a lower tolerance from the planner. A node switches the placement only if it joins a forming cluster with FOCI_GROUP.
//
// # Goroutines
//
// [Node.Started] starts one goroutine for each background task, and [Node.Stop] waits for them.
//
// # Locks
//
// volume.mu is held while the volume's state is written, and never with another lock.
package container
