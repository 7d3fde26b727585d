// Package upgrade tests upgrades with real binaries, which it builds from the git history, and with data that such binaries
// have written.
//
// TestReleases runs only if FOCI_RELEASES is set. A release first stores every kind of data that it supports. The test then
// opens the data with this tree's build, and checks that the data is unchanged. The test also runs mixed clusters, rollbacks
// and the clients of a release.
//
//   - FOCI_RELEASES=1 builds only the two latest releases. It tests each older release through archives. The scenarios
//     that need an older binary, such as the conversion of its file systems, do not run. The loads are light, and
//     most backups are restored into a single node. A step is skipped if the test of another release
//     runs that step on the same stored format.
//   - FOCI_RELEASES=all builds every release, and also opens the archives. Every scenario runs with every release that it
//     applies to, and the commands of both builds read every object.
//
// TestUpgrade runs only with FOCI_RELEASES=all. It upgrades a cluster of the commit in the file FROM, a build that speaks only
// protocol 1, node by node under load.
//
// TestArchitectures runs only if FOCI_QEMU names an emulator for arm64. It builds this tree for
// amd64 and for arm64, and checks that each build opens the data of the other.
//
// The binaries of old commits stay in the folder foci-releases of the user's cache directory. Delete
// that folder to build them again.
//
// The nodes are plain processes on loopback, so only the scenarios with mounts or with a list of disks need root.
//
// # Archives
//
// An archive in testdata holds the directories of killed nodes of one release, that release's backup, and the expected
// results. The keys in an archive protect only that archive's test data. When a release stops being one of the two latest,
// record its archive with this command, which builds the release and writes only the missing files:
//
//	go test ./test/lab/upgrade -run TestRecord -record
//
// Never edit or replace an archive, because it stands for the data on a user's disks. An archive must pass on any machine
// and at any later date, so its data is "lasting":
//
//   - The nodes get new ports, and a new foci.toml with the paths of the test. Mirrors are paused until their destinations
//     have the new addresses. The test rewrites the ports in the keepers' databases, so a node never recovers the
//     write-ahead log of a recorded keeper.
//   - The test signs new credentials with the recorded cluster key. The data has no sessions.
//   - The history and the open uploads never expire. The object locks and the named keys last for more than 45 years.
//   - Large content repeats, and encrypted content is short, so that an archive stays below 1 MiB.
package upgrade
