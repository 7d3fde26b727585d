// Package node is the Foci server. A [Node] opens the backends of one process and serves replica
// requests. The requesting process counts the quorum of a read or a write. Call [New] to start a node and
// [Node.Close] to stop it.
//
// A node or backend is "out of quorum" when it rejects the requests whose responses count towards a
// quorum. The causes are a skewed clock, a layout that may have diverged from the cluster's, a hung
// disk, and a directory that may have been lost or rolled back.
//
// A Node creates, connects, starts and stops its parts. Each part owns its state and locks, and
// all parts share an [env] (configuration, log, key ring, current layout and mesh peer):
//
//   - [replicaService] serves reads, writes, comparisons, shards, object locks and the change feed (replica.go).
//     [Node.handlers] names the file of each handler.
//   - [backendSet] opens, tracks and closes backends (backendset.go, backend_dirs.go, backend_open.go), and isolates hung
//     disks (disks.go). Its lock also guards the changes that the two watchers make.
//   - [diskWatcher] performs the decisions of package disklife (disk_watch.go).
//   - [indexWatcher] watches the devices of external indexes (index_devices.go).
//   - [layoutService] runs the node's keeper, and changes, adopts and migrates layouts (layouts.go, adopt.go, migration.go).
//   - [adminService] serves status requests and starts maintenance tasks (admin.go, status.go).
//   - [hintDelivery] sends other groups the writes that they missed (hints.go).
//   - [evidenceFinder] validates timestamps that are ahead of the clock (evidence.go).
//   - [quorumGuard] tracks clock skew and layout divergence (guard.go).
//   - [quotaGuard] checks writes against the quotas of their buckets (quota.go).
//   - [keyFile] keeps the key ring in sync with the master key file (key_file.go).
//   - [outlook] watches the node's directory and the growth of the backends, on one goroutine (outlook.go).
//   - [readiness] decides whether the node can take another node's place in quorums (readiness.go).
//   - [slowRequests] runs and limits the requests that may wait for a disk (slow.go).
//
// The file start.go determines the node's identity, and hosts.go implements most of the interfaces through
// which the subpackages use the node.
//
// Background work lives in subpackages. Package rollback detects lost or rolled-back directories,
// rebalance fills backends that take over token ranges, antientropy compares replicas across
// groups, coder rebuilds and converts shards, chunkgc frees unreferenced chunks and old tombstones,
// bucketsetup finishes bucket creation, and healer changes the layout after failures.
//
// # Goroutines
//
// [Node.serve] starts one goroutine for each of those subpackages, and one for each of these tasks:
//
//   - hint delivery, evidence searches, the refresh of quota usage, and the reload of the master key file;
//   - the refresh of the layout's copies on the disks, which also starts one goroutine for each write (layout_copies.go);
//   - the checks of the clock, the readiness, the disks and the index devices;
//   - the maintenance of the layout's members, the placement of keepers, and the reservations of disks;
//   - copying the clients of the deny file into the layout (revocations.go).
//
// The goroutines that change data or the layout start only when the layout is migrated.
// Close cancels these goroutines and waits for them through env.tasks. Each backend is opened on a goroutine
// of its own, which Close abandons if the disk hangs. Only a refill request opens a backend on the request's goroutine.
//
// A remote "put" runs on the goroutine that reads the channel, and passes its record to the backend's committer. Every other
// request that uses a disk gets its own goroutine (see [async]), and so does a put from this process. If the disk hangs
// during a request that is not marked as slow, the request's channel is closed. Work that waits for other nodes, such as
// the check of an object lock, continues on another goroutine.
//
// # Lock order
//
// Each field named turn is a channel of capacity 1 that serves as a lock.
//
//   - diskState.turn or layoutService.turn before the adoption lock of package membership (lockorder.Adoption).
//   - The adoption lock before backendSet.joining before backendSet.mu.
//   - backendSet.mu before diskState.mu, and before the locks of the rollback detector and of a diskwatch.Disk.
//   - diskState.turn before statusPollCache.asking, which is held while the node gathers status reports.
//   - layoutService.turn before keyFile.turn.
//   - copySlot.writing before the locks of a diskwatch.Disk.
//   - evidenceFinder.mu before slots.mu.
//   - slowRequests.mu before the locks of a diskwatch.Disk and of a pace.Device.
//
// No lock is acquired while diskState.mu, quotaGuard.mu, refreshQueue.mu, pendingDeletes.mu, ownerResponses.mu, hintBudget.mu or round.mu is held.
// No mutex is held while a response is sent.
package node
