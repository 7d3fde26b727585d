// Package fs tests the file system as its users run it: with real nodes, real foci mount
// processes, and ordinary programs on the mounts.
//
// The tests run only if FOCI_FS is set. With FOCI_FS=ci they take a few minutes, and tests that do
// not depend on replication use one node. With FOCI_FS=full they use larger sizes and repeat each
// fault 50 times. They need Linux, root and /dev/fuse. A test that needs a missing program is
// skipped; .ci/steps.sh lists the Debian packages.
//
// Tests that have time limits, or that keep the CPU busy for long, run one at a time. The other tests
// run afterwards, in parallel.
package fs
