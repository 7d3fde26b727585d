// Package antientropy synchronizes a node's replicas with those of the other groups in the
// background. Hints and read repair deliver most missed writes. This package finds the rest: writes
// that left no hint and that no client reads.
//
// A [Repairer] works in rounds:
//
//  1. Replace the damaged records that a scrub or a read has found with copies from another group, and
//     dismiss the damage in deleted data. This step also runs by itself as soon as a read has found damage.
//  2. Compare each local backend with the backends of higher-numbered groups, over the token ranges
//     that both own. The comparison descends the digest tree (package digest) and lists only the
//     objects of the leaves that differ.
//  3. Wait for [settleTime] and compare again, because writes in flight also show up as differences.
//  4. Repair the objects that differed both times, using only the two groups concerned.
//  5. Confirm the content that a refill or a move has left in doubt.
//
// Each pair of backends is compared by one side only. The cost depends on the number of
// differences, not on the number of objects.
//
// Goroutines: [Repairer.Run] does the work, and waits for the few goroutines that it starts for
// repairs. Repairer.mu guards the reports, and doubts.mu guards the objects in doubt. Neither is held
// with another lock.
package antientropy
