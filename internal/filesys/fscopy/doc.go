// Package fscopy copies the metadata of a file system as of one moment, for a check, a backup, a mirror or a clone.
//
// [Take] opens a session of its own and freezes the file system. Every mount checkpoints and blocks its changes. If a
// mount does not respond, Take waits for it while the other mounts keep working, and recovers that mount only after a
// long silence. Once the file system is frozen, the stored pages hold the complete tree. Take copies the pages, with
// many reads in parallel, to memory and to a temporary file:
//
//   - In format 2, it takes a temporary snapshot, ends the freeze, and then copies the snapshot's pages. Until
//     [Copy.Release], the snapshot protects the blocks of every file that has not been unlinked. It does not protect
//     garbage.
//   - In format 1, it copies the pages during the freeze, and then thaws the file system. Changes continue,
//     but no block is deleted until [Copy.Release].
//
// A backup also takes the named snapshots; see [History].
//
// The freeze and the snapshot end with the session. If the session expires while its process is only slow,
// Take or Release fails.
//
// A Copy owns a volume and the temporary file until it is closed, and is not safe for concurrent use. [Take] and
// [Fetch] start goroutines and return when they have ended. Fetch uses a lock only to run its callbacks one at a time.
package fscopy
