// Package node is the Foci server. A [Node] opens the backends of one process and serves replica
// requests. It does not count quorums; the requesting process does. Call [New] to start a node and
// [Node.Close] to stop it.
//
// A node or backend is "out of quorum" when it rejects the requests whose responses count towards a
// quorum. The causes are a skewed clock, a layout that may have diverged from the cluster's, a hung
// disk, and a directory that may have been lost or rolled back.
//
// A Node only creates, connects, starts and stops its parts. Each part owns its state and locks, and
// all parts share an [env] (configuration, log, current layout and mesh peer):
//
//   - [replicaService] serves reads, writes and comparisons (replica.go, get.go, put.go, repair.go).
//   - [backendSet] opens, tracks and closes backends (backendset.go, backend_dirs.go, backend_open.go), isolates hung
//     disks (disks.go), follows disks that fail and return (disk_watch.go), and watches the devices of indexes (index_devices.go).
//   - [layoutService] changes and adopts layouts (layouts.go, adopt.go).
//   - [adminService] serves status requests and starts maintenance tasks (admin.go, status.go).
//   - [hintDelivery] sends other groups the writes that they missed (hints.go).
//   - [evidenceFinder] validates timestamps that are ahead of the clock (evidence.go).
//   - [quorumGuard] tracks clock skew and layout divergence (guard.go).
//   - [readiness] decides whether the node can stand in for another node (readiness.go).
//   - [slowRequests] runs and limits the requests that may wait for a disk (slow.go).
//
// The file start.go determines the node's identity, and hosts.go implements the interfaces through
// which the subpackages use the node.
//
// Background work lives in subpackages. Package rollback detects lost or rolled-back directories,
// rebalance fills backends that take over token ranges, antientropy compares replicas across
// groups, chunkgc frees unreferenced chunks, bucketsetup finishes bucket creation, and healer
// changes the layout after failures.
//
// Goroutines: [Node.serve] starts one for each of those subpackages, and one each for hint delivery,
// evidence searches, the clock check, the readiness check and the removal of departed nodes. Each slow
// request gets its own goroutine. Remote put, have, query and await requests run on the goroutine that reads the
// channel and block only on disk I/O; the channel is closed if that disk hangs.
//
// Each backend is opened on a goroutine of its own, which Close abandons if the disk hangs.
//
// Lock order: diskState.turn before backendSet.joining before backendSet.mu, evidenceFinder.mu before slots.mu, and slowRequests.mu before the lock of a
// diskwatch.Disk. ownerResponses.mu, hintBudget.mu and round.mu are never held with another lock. No lock
// is held while a response is sent.
package node
