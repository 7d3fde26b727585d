// Package alerts sends a cluster's findings and healing actions to webhooks. Package alerting decides what to send.
//
// Each webhook has a job of the kind [job.Alerts], whose rounds examine the cluster and deliver the messages. A job
// needs a lock and a saved state, so it stops exactly when a message matters most: when the cluster has no quorum or
// its disks are full. Every node therefore also runs a [Service], which remembers the definitions, in memory and in a
// file. If no node has saved a job's state for [job.SilentAfter], the job counts as silent, and one node, the stand-in,
// does the job's work. Among the nodes that can reach each other, the stand-in is the node whose name sorts first. The
// stand-in runs the same rounds, and merges its state into the shared record once that record is writable again.
//
// # Goroutines and locks
//
// [Service.Run] has one goroutine for each alert and one that writes the file. The runner's goroutines call
// [Service.Define] and the workers. The lock order is watch.turn, then watch.mu. Service.mu never nests.
package alerts
