// Package mirrorplan decides which requests make one key of an S3 store match the key in a Foci bucket.
//
// S3 lets a writer choose neither the ID nor the position of a version, so a mirror can only append versions
// and delete them. Each copy carries a [Stamp] in its metadata, which names the mirror and the source's
// version. The destination therefore holds the mirror's whole state. Delete markers have no metadata, so a
// plan matches them by counting the markers between two copies.
//
// The caller must do the following, in order:
//
//  1. Read the destination's versions, newest first. It may stop after a copy that is a [Key.Boundary].
//  2. Read the source's versions from a quorum, down to the boundary's version. If the source's current version is
//     older than the boundary, start again with a lower boundary. The source is read second, because another runner may
//     be copying a new version. In the opposite order, that copy would look like the copy of a deleted version.
//  3. Call [Key.Plan], and perform the steps in order. Stop at the first step that fails.
//
// A plan keeps these invariants:
//
//  1. It deletes or replaces only content with this mirror's stamp, and deletes no adopted content.
//  2. It puts no delete marker directly on content that the source never had.
//  3. It copies no version that a loop of mirrors has brought back to the source. Nor does it copy a version that was
//     itself copied from the destination and still exists there. Mirrors that form a loop therefore do not copy a
//     version around forever.
//  4. Once all of its steps are done, the next plan is empty.
//
// [Failback] plans the opposite direction, for S3 stores and for Foci clusters. Its caller reads all versions of the
// destination, and then all versions of the source. The caller finds the copies that hold a known version, and performs
// the plan's fetches and then its drops. The caller must then record the pairs, so that the mirror treats those copies
// as its own.
//
// The package starts no goroutines and takes no locks.
package mirrorplan
