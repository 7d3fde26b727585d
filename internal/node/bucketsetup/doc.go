// Package bucketsetup ends the creation of buckets that get groups of their own.
//
// While a bucket is being created no client reads or writes it: clients plan its operations by
// the layout before, and each backend that has adopted the present one refuses those. Each
// keeper of the layout has a [Settler]. It lists the bucket on the groups that it had. When
// n−q+1 groups have answered, by the layout of the creation or a newer one, no quorum of them
// can store or read by an older one any more, and what was acknowledged before is on one of
// those that answered. If they have nothing, the bucket gets its new groups; if one has a key,
// or the tombstone of one, the creation is undone.
//
// A Settler has the goroutine that calls Run, and one for each backend that it asks. It has no locks.
package bucketsetup
