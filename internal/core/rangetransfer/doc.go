// Package rangetransfer plans how a backend takes over token ranges in its group's ring: which old
// owners to pull from, and when it has pulled from enough of them (docs/adr/0036). A fragment is a
// set of ranges that have the same old owners. A transfer has two phases:
//
//   - Copying: the old owners still own the ranges. The backend first copies each fragment from one old owner. Further
//     passes fetch new writes from as many owners as merging will need, until a pass fetches little. These passes keep
//     merging short. They also ensure that the switch, which makes the backend the owner, is not proposed while a
//     required owner is unreachable.
//   - Merging: the layout has switched. The backend owns the ranges but is out of quorum, and
//     pulls from enough old owners.
//
// For a bucket on n groups with quorum q = n/2+1, enough means n−q+1 old owners. An acknowledged
// write is on q old owners, so any n−q+1 old owners include an owner that has the write. These
// owners must be sealed before the pull, which means that they accept no more writes under an older
// layout. The backend then has every acknowledged write and may join quorums.
//
// A node may restart before a pass ends. Fragments are therefore cut into parts, and a [Checkpoint]
// records which parts came from which owners (docs/adr/0036).
//
// The package has no goroutines, locks or clock. The caller (the shell) does the following, in
// order:
//
//  1. Call [New]. After a restart, call [Machine.Resume] with the saved checkpoint.
//  2. Call [Machine.Next] and carry out the [Step]. After a [Pull], call [Machine.Pulled]. Before a pull, the
//     caller may run the prefills of [Machine.BeginPrefill], which copy in the order of the old owners' logs.
//  3. To save progress, make the pulled records durable and then store [Machine.Checkpoint].
//  4. On [Switch] or [Finish], propose the layout change.
//  5. If a new layout changes anything in the [Config], start again without the checkpoint, because
//     an old owner may drop the transferred data once its own move is done.
package rangetransfer
