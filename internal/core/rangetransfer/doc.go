// Package rangetransfer decides from which old owners a backend pulls the part of its
// group's ring that it takes over, and when it has enough of them (docs/adr/0036). The
// shell pulls, and proposes the changes of the layout.
//
//   - Copying: the old owners still own the part. The backend first copies each piece from
//     one of them. Further passes bring what is new, from as many owners as merging will
//     need, until a pass brings little. So merging will be short, and the switch is not
//     proposed while an owner that it needs cannot be reached.
//   - Merging: the layout has switched. The backend owns the part and does not vote. It
//     pulls what enough of the old owners have.
//
// How many are enough: let a bucket be on n groups, and a quorum be q = n/2+1. A write that
// was acknowledged under the old owners is on q of them, so any n−q+1 include one that has
// it. They must be sealed when they are pulled from: they accept no more writes of an older
// layout. The backend then has all such writes, and may vote.
//
// Nodes may not live for as long as a pass takes. So the pieces are cut into parts, and a
// [Note] says which of them the backend has from which owners: after a restart another machine
// goes on there (docs/adr/0054). When a new layout changes anything in its Config, the shell
// makes a new machine without the note: an old owner may drop what it has given when its move is
// done.
package rangetransfer
