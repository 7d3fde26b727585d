// Package soak tests that a cluster of real processes maintains and heals itself. After the setup, the test only uses
// the cluster, reads its status, and does what a technician would do: mount disks, and stop and start nodes.
//
// Six nodes have two ext4 disks each. The periods of tombstones, uploads, scrubs, backups and certificates are seconds
// long. Workers change replicated, coded, versioned and locked buckets and a file system, and keep a model of every
// acknowledged change. For each fault, the test takes these steps:
//
//  1. Fail disks or a node, within the failures that every bucket tolerates.
//  2. Wait until every worker has made progress despite the fault. Compare the answers of foci status and
//     foci node can-stop with real requests.
//  3. For a long fault, wait until healing has rebuilt the affected data elsewhere, and run the checks.
//  4. Mount a disk or start the node, and restart some node as soon as foci node can-stop allows that.
//  5. Wait until the cluster uses every disk, and run the checks.
//
// The checks ask every group for every copy and shard, and then compare the buckets with the models. A monitor limits
// memory, open files and garbage, and counts the periods. At the end, the test restores the last scheduled backup into a
// new cluster, and compares that cluster with the models.
//
// TestGrowth runs the same workers and checks while an automatic cluster grows from one machine to four, and loses a machine.
//
// The tests need Linux, root, loop devices, FUSE and MinIO. CONTRIBUTING.md explains how to run them.
package soak
