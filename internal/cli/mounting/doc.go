// Package mounting runs the process behind foci mount, and implements foci umount and the helpers
// for mount(8) and umount(8). Mounting needs Linux.
//
// A mount process goes through these steps:
//
//  1. [CheckMountPoint] finds the mistakes for which the kernel or fusermount3 gives no useful error.
//  2. [Start] mounts a file system with package fusefs, or an ordinary bucket with package bucketfs.
//  3. [Mount.Run] waits for a signal or an unmount. It then removes the mount, stores all changes and
//     ends the session.
//
// The kernel does not wait for the process when it unmounts. [Unmount] therefore connects to the
// process's status socket first, where it learns the result of step 3. The socket accepts no commands,
// so the kernel alone decides who may unmount or send a signal.
//
// The process never accesses its own mount once it serves. A thread that waits for a FUSE request cannot be killed, and
// would keep a dying process and its mount alive. A thread that invalidates the kernel's cache cannot avoid such a
// wait, so a guard process aborts the connection when the mount process dies.
//
// Goroutines: one waits for the FUSE server to end, one waits for the guard, one accepts status
// connections, and one watches each of those connections. The trace socket has one goroutine that accepts
// and two for each reader, and one goroutine logs slow calls. statusServer.mu is never held with another lock.
package mounting
