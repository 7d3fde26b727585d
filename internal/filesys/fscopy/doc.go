// Package fscopy copies the metadata of a file system as of one moment, for a check or a backup.
//
// [Take] opens a session of its own and works in three steps:
//
//  1. It freezes the file system. Every mount checkpoints and blocks its changes, and dead mounts are
//     recovered. The stored pages then hold the complete tree.
//  2. It copies the sessions, the pages and the trash, with many reads in parallel, to memory and to
//     a temporary file. It does not decode pages or wait for its caller during this step.
//  3. It thaws the file system. Changes continue, but no block is deleted until [Copy.Release].
//
// A freeze expires one lease TTL after its process dies. If a freeze expires while its process is
// only slow, Take or Release fails.
//
// A Copy owns a volume and the temporary file until it is closed, and is not safe for concurrent
// use. [Fetch] starts goroutines and returns when they have ended. Its lock only orders the callbacks.
package fscopy
