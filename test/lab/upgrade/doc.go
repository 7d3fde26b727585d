// Package upgrade tests this tree's build with the data of every release, and with the binary of the last release.
//
// TestReleases runs only if FOCI_RELEASES is set. It has three kinds of scenarios:
//
//   - This tree's build opens every archive and restores every recorded backup. The test compares all data, and then
//     writes more data. It writes to every archive only with FOCI_RELEASES=all.
//   - The build migrates some archives while a node is down, while the disks are full, and with a kill at each step.
//   - The last release runs beside the build. The test upgrades a cluster under load, and also upgrades the two
//     clusters of a mirror. It also checks that the programs of both releases refuse each other, and that the release
//     refuses migrated data.
//
// TestArchitectures runs only if FOCI_QEMU names an emulator for arm64. It builds this tree for
// amd64 and for arm64, and checks that each build opens the data of the other.
//
// The binary of the last release stays in the folder foci-releases of the user's cache directory.
//
// The nodes are plain processes on loopback, so only the scenarios with mounts or with their own disks need root.
//
// # Archives
//
// An archive in testdata holds the directories of killed nodes of one release, that release's backups, and the expected
// results. The keys in an archive protect only that archive's test data. The name of an archive gives its kind:
//
//	data          three nodes, with open uploads and crashed mounts
//	server        the same data on one server with a list of disks
//	level3        the codes, snapshots, mirrors and roles of 0.5.0; later releases have them in the other kinds
//	unfinalized-  the data of 0.4.0 or the server of 0.7.0, upgraded to 0.8.0 but never finalized
//
// The archives of 0.9.0 also have the bucket "listed", whose public ACL grants the reading of objects.
//
// Each release creates its own archives. Run this command as root in a checkout of the release's commit, and add the
// two new files to the main branch:
//
//	go test ./test/lab/upgrade -run TestRecord -record -timeout 30m
//
// When you add a stored format, use it in [store] or [storeFeatures]. With FOCI_RELEASES=all, TestRecord checks those functions.
//
// Never edit or replace an archive, because it stands for the data on a user's disks. An archive must pass on any machine
// and at any later date:
//
//   - The nodes get new ports, and a new foci.toml with the paths of the test. Jobs are paused until their destinations
//     have the new addresses. The test rewrites the ports in the keepers' databases, so a node never recovers the
//     write-ahead log of a recorded keeper.
//   - The test signs new credentials with the recorded cluster key. The data has no sessions.
//   - The history and the open uploads never expire. Object locks, named keys and tokens last for more than 45 years.
//   - Large content repeats, and encrypted content is short, so that an archive stays below 1 MiB.
package upgrade
