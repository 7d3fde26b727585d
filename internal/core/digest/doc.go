// Package digest compares two replicas by checksums instead of object by object (anti-entropy).
//
// A [Tree] has one leaf for each ID prefix. A leaf is the sum of the keyed hashes of its objects. An object's hash
// covers its ID and four fields of its replica state: the base, base operation, count and sum. An inner node is the sum
// of its leaves. Addition is commutative, so an update adds the new hash minus the old, and replicas with equal content
// have equal sums whatever order they applied records in. Trees are compared from the root down, at a cost proportional
// to the number of differences.
//
// Each tree node has two sums, Live and All. Live ignores an object that is only a tombstone, because one replica may
// destroy the tombstone earlier than another, and such a difference needs no repair. All includes such objects, because
// a range transfer must copy tombstones.
//
// The hash is not cryptographic. The key only stops clients from crafting objects whose
// differences cancel out. It does not protect against a dishonest replica.
//
// The package has no goroutines or locks. The caller serializes access to a Tree, and does the
// following, in order:
//
//  1. For each stored transaction, pass the result of [Key.Change] to [Tree.Apply].
//  2. To compare replicas, call [NewDescent]. Send each [Descent.Next] request to both trees with [Tree.Answer], and
//     pass the sums to [Descent.Observe], until Next returns nil.
//  3. Compare the objects in the leaves that [Descent.Different] returns, using [Pair].
package digest
