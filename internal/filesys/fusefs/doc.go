// Package fusefs serves a [volume.Volume] to the Linux kernel through FUSE. Inode numbers are used as
// FUSE node IDs. The kernel checks permissions, and the volume implements the operations, so the main
// job of this package is to keep the kernel's caches consistent with changes that other mounts make.
//
// # The kernel's caches
//
// The kernel caches attributes for as long as the volume allows. It caches no missing names and buffers no
// writes, except for shared memory mappings.
//
// The kernel caches a name only while the mount has the name lease, because the kernel does not tell the mount which
// cached names a system call has used. Without the lease, each name of each path is looked up and revalidated. Only the
// lookups of a stat or a similar query may use the volume's cache.
//
// A mount needs no name lease if it shows a snapshot or has a bound on staleness. For such a mount, the volume says how
// long the kernel may cache names.
//
// Two kinds of request, stat and open, revalidate their path after the kernel has resolved it. A stat revalidates the
// path before it reports a missing name. An open revalidates the path while the kernel caches names, because mounts of
// release 0.4.0 do not wait for the name lease.
//
//  1. The node table remembers the names that the kernel knows, and the volume revalidates them.
//  2. If a name is outdated, the request fails with ESTALE. The kernel then repeats the system call once and
//     looks up every name again. The retry table recognizes that second attempt and makes its lookups bypass
//     the volume's cache. The second attempt therefore needs no revalidation, which could fail again.
//
// If another mount has changed a file, an open or a lock refreshes the kernel's cached pages, size and attributes of
// the file. A stat that shows the change drops the pages too. The end of an exclusive lock writes the dirty pages of
// shared mappings. shm_linux.go refreshes the data files of a database that moves between hosts.
//
// Files that are opened write-only or for appending bypass the page cache. The kernel would otherwise split an append
// at a page boundary, and cache the data at the offset of the last file size that it saw.
//
// # Snapshots
//
// The directory .snapshots and the nodes below it have node IDs with the highest bit set. A router passes their
// requests to snapshotFS, which reads through [volume.Volume.View].
//
// # File handles
//
// NFS servers open files by handles, which outlast the kernel's caches and the mount. byhandle_linux.go explains how
// the kernel resolves them, and confine_linux.go explains how a mount of a subdirectory keeps them inside that
// directory. NFS-Ganesha does not check ACLs, and ganesha_linux.go explains how the mount keeps it from granting too
// much.
//
// # Goroutines and locks
//
// go-fuse runs each request on a goroutine of its own. An interrupted request and a slow close start a goroutine that
// watches the caller's signals. If the caller of a close is being killed, the close continues on another goroutine,
// until it succeeds or the volume is closed. The mount's own lookups also have goroutines.
//
// The volume's lock is taken before the mutex of any table. The tables' mutexes never nest. Notifications to the kernel
// can wait for other requests, so they are sent without any lock.
package fusefs
