// Package localcluster runs a cluster on this machine, one child process per node, for
// trials and tests. It creates the directory, layout, keys and credentials, starts the
// processes, waits until they serve, reports those that end, restarts them if asked,
// and stops them in order. It prints nothing: it passes each [Event] to Runner.OnEvent, and the
// output of the nodes to Runner.OnLine.
//
// The nodes share a first layout with automatic placement, and each runs foci serve with a list of one disk. With manual
// groups or without a key, a node's settings name its backends instead.
//
// Each child has three goroutines: two that read its pipes and one that waits for
// it to exit. Run starts one more goroutine per node to watch and restart the node, and
// returns when all have finished. Runner.mu guards the running children, and Runner.eventMu
// serializes calls to OnEvent. Neither lock is acquired while the other is held.
package localcluster
