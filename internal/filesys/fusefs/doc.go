// Package fusefs serves a [volume.Volume] to the Linux kernel through FUSE. Inode numbers are used as
// FUSE node IDs. The kernel checks permissions, and the volume implements the operations, so the main
// job of this package is to keep the kernel's caches consistent with changes that other mounts make.
//
// # The kernel's caches
//
// The kernel caches names and attributes for as long as the volume allows. It caches no missing names
// and buffers no writes, except for shared memory mappings. Opening a file restores consistency:
//
//  1. The kernel may have found the file through outdated names, and it does not say which names it used. The
//     node table therefore remembers the names that the kernel knows, and the volume revalidates them.
//  2. If a name is outdated, the open fails with ESTALE. The kernel then repeats the system call once and
//     looks up every name again. The retry table recognizes that second attempt and makes its lookups bypass
//     the volume's cache. The second open therefore needs no revalidation, which could fail again.
//  3. If another mount has changed the content, the kernel drops the file's cached pages.
//
// Taking a lock also drops outdated pages and attributes.
//
// Files that are opened write-only or for appending bypass the page cache. The kernel would otherwise
// split an append at a page boundary, and cache it at the size that it last saw.
//
// # Goroutines and locks
//
// go-fuse runs each request on a goroutine of its own. A request that has been interrupted starts a
// goroutine that watches the caller's signals. A close that cannot finish at once continues on another
// goroutine, until it succeeds or the volume is closed.
//
// The volume's lock comes before the mutexes of the tables, which never nest. Notifications to the kernel
// can wait for other requests, so they are sent without any lock.
package fusefs
