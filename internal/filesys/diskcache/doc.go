// Package diskcache keeps immutable content in a local directory, so that mounts need not fetch it again.
// It needs Linux.
//
// The caller identifies content by a [Key]. A key must always refer to the same bytes, unless it is the key of a
// [Cache.Label]. Each key has one sparse file, called an entry, that consists of slots at fixed offsets. A slot holds
// up to [SlotSize] bytes after a header with their length and a checksum. The checksum also covers the key and the
// slot's position. These invariants follow:
//
//  1. A slot that is torn, truncated, damaged or copied from elsewhere is a miss. Readers therefore take no lock, and
//     writers need no fsync.
//  2. The cache has no index, so it opens at once and needs no memory for its entries.
//  3. No failure reaches a reader. [Cache.Get] gives up on a slow disk, and [Cache.Put] never waits.
//
// The entries are spread over 256 subdirectories, the shards. The file "usage" has the size of each shard, and its
// flock serializes the writers of all processes. To make room, a writer lists the next few shards, corrects their
// recorded sizes, and deletes the least recently used entries of those shards.
//
// Every operation opens the directory again and checks its owner, so the directory may be deleted at any time.
//
// One goroutine performs all writes, and each read runs on its own goroutine. A goroutine that waits for a hung disk
// outlives [Cache.Close]. The package's locks are never nested.
package diskcache
