// Package powercut simulates power cuts of a whole cluster whose disks have real ext4 or XFS file systems. It checks that
// no acknowledged change is lost.
//
// Killing a process leaves its unsynced data in the kernel, and a simulated file system shows only the behavior that its
// author expected. This test instead runs three real nodes on loop devices. The test keeps the devices' sectors in memory,
// and serves them through FUSE. Each node has a system disk for its directory and a data disk for two backends.
//
// # Method
//
//  1. Record. Workers change the cluster during a scenario. One ordered list records every write and flush of every
//     disk. The list also records when each change is attempted and acknowledged. A change sets the value of an item: an
//     object, a version, a multipart upload, a file or an added backend.
//  2. Cut. A cut is a position in the list, and applies to all disks at once. A disk keeps the writes before its last flush.
//     Each sector or page that was written later survives at random. The test uses only cuts that lose at least one sector.
//  3. Check. The test mounts the resulting disks and starts the nodes, but runs no command that could repair anything.
//     Each item must have its last acknowledged value or the value of a later attempt, and listings must agree. The
//     cluster must then accept new writes, complete the interrupted uploads, and finish its moves. Every group must
//     still have the objects that it had before the scenario. Finally, a scrub and foci fs check must find no damage.
//     After half of the cuts, the replicated buckets are first read while one node is still off, so that the check
//     fails if a write survived on only one replica.
//
// The list shows which changes were acknowledged at each position, so one recording can serve for up to 25 cuts.
//
// A negative control shows that the check can fail: when the disks ignore flushes, the check must find wrong items.
//
// # Scenarios
//
// Each scenario runs on both file systems. In every scenario except "mount" and "overwrite", workers put, upload and delete objects in
// five buckets: replicated, coded as 4+2, versioned, encrypted, and with a single replica.
//
//   - objects: the nodes collect garbage and compact their logs.
//   - mount: programs replace, overwrite, append to and remove files with fsync, on a replicated file system and on a coded,
//     encrypted file system. The mount processes lose power too.
//   - rebuild: healing refills a blank disk.
//   - layout: half of a group moves to a new backend.
//   - recovery: the file systems and the nodes recover from a first cut, and a second cut interrupts them.
//   - index: the indexes move to a third disk, and the nodes then compact their logs and shut down.
//   - server: like "objects", but on one server with four data disks and the default code 2+2. A large object is overwritten too.
//     With FOCI_CODED=wide, the server has seven data disks and the code 5+2.
//   - overwrite: the same server only overwrites large objects.
//
// # Running the test
//
// The test needs Linux, root, FUSE, loop devices, mkfs.ext4 and mkfs.xfs. FOCI_POWER_CUTS is the number of cuts for each
// scenario on each file system:
//
//	FOCI_POWER_CUTS=25 go test -v -timeout 1h ./test/powercut
//	FOCI_POWER_CUTS=2 go test -v -run 'TestPowerCuts/objects-xfs' ./test/powercut
//
// The test prints its seed. FOCI_POWER_SEED=N repeats the workloads and the random choices, but real processes never repeat
// their timing, so the recordings differ. A failed cut therefore saves its disks and expected values in a temporary file.
// FOCI_POWER_REPLAY=FILE checks exactly those disks again, for example with a corrected build. The replay uses the ports of
// the original run, so wait until that run has ended.
//
// # Sleeping disks
//
// TestIdleDisksSleep uses the same disks to count and to stall the requests of an idle server. It needs MinIO, and FOCI_SLEEP
// is the time for which the disks must be idle:
//
//	FOCI_SLEEP=15m go test -v -timeout 30m -run TestIdleDisksSleep ./test/powercut
//
// # Limits
//
// The disks write each sector of 512 bytes atomically, and never damage flushed data. They also write the two sectors of
// the ext4 superblock atomically, because a torn superblock needs e2fsck. The test does not cover other file systems, mount
// options other than the defaults and noatime, or a cut of only some nodes.
package powercut
