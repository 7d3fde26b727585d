// Package upgrade tests upgrades with real binaries, which it builds from the git history.
//
// TestUpgrade upgrades a cluster of the commit in the file FROM, a build that speaks only
// protocol 1, node by node under load.
//
// TestReleases runs only if FOCI_RELEASES is set. It has each release store everything that it
// supports, opens that data with this tree's build, and compares. It also runs mixed clusters
// with the releases that speak protocol 2. FOCI_RELEASES=all adds the repetitions: every scenario runs
// with every release that it applies to, and the commands of both builds read every object.
//
// TestArchitectures runs only if FOCI_QEMU names an emulator for arm64. It builds this tree for
// amd64 and for arm64, and checks that each build opens the data of the other.
//
// The binaries of old commits stay in the folder foci-releases of the user's cache directory. Delete
// that folder to build them again.
//
// The nodes are plain processes on loopback, so only the scenarios with mounts need root.
package upgrade
