// Package fsrestore copies a file or a directory from a saved file system into a running one.
//
// [Begin] finds both paths. [Restore.FindSurplus] optionally lists the target's files that the source lacks, [Restore.Run]
// copies the files, and [Restore.DeleteSurplus] deletes the listed files. A restore can be repeated, and then copies only
// the files that are missing.
//
// The users of the target keep working during a restore, and need not be trusted. These rules protect them from the restore,
// and from each other:
//
//  1. The restore addresses each directory by its inode number instead of its path, and follows no symbolic link. It
//     therefore changes nothing outside the target path, apart from creating the missing parents.
//  2. A file is written under a temporary name and without any permissions. It is renamed to its final name when it is
//     complete.
//  3. A new file or directory gets its saved owner, mode and ACLs, and inherits nothing from its parent.
//  4. Access may have been revoked since the source was saved. An existing directory therefore keeps its attributes, and a
//     replaced file gains no permission. A file whose owner or ACL has changed is not replaced.
//  5. A file is not restored if more users could reach it in the target than in the source; see exposure.go.
//
// Run starts goroutines that copy files, and returns when they have ended. The package has no locks.
package fsrestore
