// Package healing decides when a cluster rebuilds a failed disk or node, retires a failing disk, refills a blank disk,
// and takes a disk back. It chooses only the next change of the layout. Ordinary moves copy the data.
// docs/internals/healing.md explains the steps and the invariants.
//
// The [Machine] measures how long each failure has lasted, and orders the actions by urgency. A [Planner] works out
// whether an action is possible and safe on the ring. Package healplan implements the planner for a layout, and
// is the only caller of the machine.
//
// In an automatic cluster, the machine also decides when the placement of the data may advance. Each disk then has a
// "main" backend, which represents the disk, and an "extra" backend for each further group. The backends of such a disk
// are called "planned". In any cluster, a move first copies data, and then "switches": the layout makes the target the
// owner of the ranges. A "held" move must not switch. A "vacant" backend has lost all its ranges, and healing "takes it
// back" by giving it ranges again.
//
// The package has no goroutines, locks or clock. The caller does the following, in order:
//
//  1. Call [New] in every process that may have to decide, so that the delays survive a change of the deciding process.
//  2. Call [Machine.Step] in each of those processes about once a second, and at least once a minute. Pass the time of a
//     monotonic clock.
//  3. In the deciding process, commit the action, but only if the layout has not changed since the step. The machine does not
//     need the outcome, because it returns the action again while the action is necessary.
//  4. Log each committed action and each new [Wait], and show them to the operator.
package healing
