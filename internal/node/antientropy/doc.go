// Package antientropy makes the replicas of a node equal to those of the other groups,
// without a read by a client (anti-entropy). Hints and read repair bring most of what a
// replica has missed; what no hint was kept for, and no client reads, is found here.
//
// A round first replaces the bad records that a scrub or a read has found by those of
// another group. Then it compares each backend with the backends of the higher groups, in the ids that
// both own: by digest sums from the root down (package digest), then by the objects of
// the leaves that differ. So each pair of backends is compared by one side, and the cost
// follows the differences, not the number of objects. A write that is under way differs,
// too: what still differs [settle] later is repaired, by a read of the two groups alone.
//
// [Repairer.Run] is its one goroutine, which waits for a few more while it repairs.
// Repairer.mu guards the reports and is held alone.
package antientropy
