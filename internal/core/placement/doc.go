// Package placement assigns the slots of an automatic cluster to disks. It is pure and deterministic, keeps no state
// between calls, and never modifies its input. docs/internals/placement-planner.md explains the algorithm.
//
// The caller must:
//
//  1. Describe the layout and the hardware as a [Cluster].
//  2. Call [Cluster.Fill] for new groups, [Cluster.Evacuate] for failed disks, and otherwise [Cluster.Next].
//  3. Carry out any of the moves, in any order, and start again.
//
// The package uses these terms:
//
//   - A slot is the place of one token range in one group.
//   - A run is a sequence of adjacent slots of one group on one disk. Each run needs one point on the ring.
//   - A set is the list of groups that a bucket uses.
//   - A level is a kind of failure domain, such as the machines.
//   - A rule is one tolerance of one set at one level. Its floor is the present value, and its goal is the best value.
//   - A layer combines all sets that have the same groups. A layer moves only the groups that are in no smaller set.
//     Layers are ordered by their number of groups, so an earlier layer is never larger than a later layer.
//   - A detour moves one slot to a third disk, so that another slot of the range can take its place.
//   - The load of a disk is the width of its slots in a layer's groups, where the ring has the width 1. Its share is
//     the ideal load, and its fill is the load divided by the share.
package placement
