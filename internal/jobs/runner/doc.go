// Package runner runs the jobs of a cluster. Every node has one [Runner].
//
// The runner polls the definitions of package job. For each job, the nodes that are up have an order of preference, and
// the first two nodes queue for the job's lock. The lock's holder opens the job's [Worker], reads the change feed into
// a window of package jobwindow, performs the window's tasks, and saves the position with fenced writes. A periodic job
// has no feed, and runs one round per interval instead. The lock alone decides who runs a job, so nodes need not agree
// on which nodes are up.
//
// A run is the time during which one node works on one definition of a job. A run ends when the job is paused or
// changed, when its destination changes, or when the node stops or loses the lock. The next run starts from the saved
// state, on any node, so the same code handles all these cases.
//
// # Goroutines and locks
//
// [Runner.Run] polls, and has one goroutine for each job that the node queues for. During a run, that goroutine watches
// the lock and the definition. A second goroutine checks the destination and saves the state, and a third opens the
// worker and reads the feed or runs the rounds. A mirror has one more goroutine for comparisons, and another that
// watches its destination. Each task has its own goroutine.
//
// The lock order is run.saving, then run.mu. Neither run.mu nor the mutex of leases is held during a worker's call.
package runner
