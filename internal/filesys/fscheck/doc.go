// Package fscheck verifies a file system from its stored objects, and deletes leaked objects.
//
// [Check] copies the metadata (see package fscopy), so the file system may be in use. It shares no code
// with the mounts except the decoders, so that a bug in a mount cannot hide its own damage. The check
// has these steps:
//
//  1. Read the trash.
//  2. Read every inode, and verify each file's extents and map pages.
//  3. Walk the directories from the root, and then the directories that the root does not reach.
//  4. Compare each inode's link count with the entries that name it.
//  5. Compare the blocks that the extents name with the blocks in the bucket, and find the blocks
//     of which a large part is unused.
//  6. Count the objects that are in neither the tree nor the trash. Such an object counts as leaked unless it is older
//     than a snapshot, which might still need it.
//  7. Verify that the pages and blocks of the named snapshots exist.
//
// Damage is a state that no sequence of crashes can produce. A leak only wastes space.
//
// The check keeps about 50 bytes for each file and 40 bytes for each block in memory. It does not read
// the content of blocks, which the nodes' scrub verifies. The package has no locks, and starts
// goroutines only to delete leaked objects.
package fscheck
