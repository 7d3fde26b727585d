// Package bucketsetup finishes the creation of buckets that are assigned their own groups.
//
// A bucket may move to its new groups only if it has no objects in its former groups. Each keeper
// of the layout runs a [Settler] to check that:
//
//  1. The layout marks the bucket as being created. Clients still plan the bucket's operations
//     under the previous layout, and every backend that has adopted the new layout rejects them.
//  2. The Settler lists the bucket in its n former groups, and needs responses from n−q+1 owners
//     of every token range, where q is the quorum size.
//  3. If those owners hold nothing, the bucket gets its new groups. If any backend holds a key or a tombstone, the
//     creation is undone. If the cluster has ever had a change of groups, the creation also waits until the bucket's
//     new groups have swept, which means that they have dropped the records of buckets that left them.
//
// The responding owners use the creation's layout or a newer one, and they overlap every quorum. So
// no quorum can still read or write under an older layout, and every acknowledged write is on at
// least one responding owner.
//
// [Settler.DropRemoved] takes the same steps to delete the entry of a removed bucket. No client waits for that work, so
// it can require a response from every backend. The same is true for the renewal of the default redundancy, which
// searches the backends for all buckets without an entry.
//
// Goroutines: a Settler runs on the goroutines that call Run and DropRemoved. It starts one goroutine to record sweeps,
// one to renew the default, and one for each backend that it queries. It holds no lock across a request.
package bucketsetup
