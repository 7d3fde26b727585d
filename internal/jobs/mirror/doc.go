// Package mirror keeps a bucket copied to another Foci cluster or to an S3 store.
//
// A mirror copies the present state of a key, and does not replay operations. For each key that the change feed
// reports, a [Target] reads the key's state from a quorum and makes the destination match. A full comparison does the
// same for every key that either side lists. It runs when the mirror starts, and after the feed has lost history.
//
// Every target keeps these invariants:
//
//  1. Only a successful quorum read of a key can cause a deletion or a delete marker. A listing never does.
//  2. Without [Spec.Delete], no content at the destination is destroyed. The one exception is an unversioned
//     destination, where the source's new content overwrites the mirror's own earlier copy. Content from a
//     backup does not count as new (restored.go).
//  3. Content that the mirror did not write is never deleted or overwritten, unless the mirror has inherited it
//     (inherit.go).
//  4. A sync writes nothing if the destination already matches. Repeating a sync is therefore harmless, and mirrors
//     that form a loop stop copying.
//  5. Encrypted content is stored unencrypted only with [Spec.AllowPlaintext].
//  6. No key outside [Spec.Prefix] is changed, on either side.
//
// A worker also watches for a destination that has lost its copies (watch.go).
//
// [Admin.Failback] brings the changes that were made at the destination back into the source. A secondSite reads a key
// on both sides, package mirrorplan plans, and failbackkey.go performs the plan. [Admin.Resume] uses a dry run to keep
// a restored source from replacing newer copies.
//
// The package starts goroutines only within a call, to work on several keys or parts at once. No other lock is taken
// while one of its mutexes is held.
package mirror
