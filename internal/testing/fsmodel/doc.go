// Package fsmodel is a plain in-memory POSIX file system. Package fssim checks the real file system against this model,
// so the model shares no code with the real file system and has no pages, leases or journal.
//
// Operations address files by inode number. The caller chooses the number of each new inode and
// supplies the time. An operation that fails changes nothing, and returns an errno that POSIX
// allows. Permissions are not checked. An inode whose last name was removed stays, with a link
// count of 0, as if some process held it open forever.
//
// [FS.Clone] is cheap, because an operation replaces the inodes that it changes and never modifies
// them. There are no goroutines and no locks.
package fsmodel
