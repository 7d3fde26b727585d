// Package volume performs the I/O for [mount.Machine], the state machine of a mount. It connects the machine to a
// cluster through the Go client, and gives the FUSE server, the public package and the administrative commands one
// concurrent interface to a file system.
//
// [Create] makes a file system, and [Open] starts a session on it. [Volume.Do] runs one operation
// of the machine, and a [Reader] reads the content of an open file.
//
// A Volume owns the machine, a bounded cache of blocks, and an estimate of the free space. [Volume.View] provides
// temporary volumes that show snapshots and share the block cache. An optional disk cache lies between that cache and
// the cluster. An [Offline] volume reads a backup instead of a cluster.
//
// # Goroutines
//
// An operation that the machine can finish from memory runs entirely on its caller's goroutine. The
// package starts these goroutines, and [Volume.Close] waits for all of them:
//
//   - One goroutine runs the machine after a call has given it work, and when its timer fires.
//   - One goroutine polls the quota and the free space.
//   - One goroutine per request of the machine performs the request, delivers the response, and runs the machine.
//   - One goroutine per block range fetches that range.
//   - One goroutine per spare block prepares its memory for a writer.
//
// The machine's background tasks are coroutines, which must not be resumed on a locked OS thread.
// Callers may have locked their thread, so only the package's own goroutines run or stop the machine.
//
// # Locks
//
// The machine, the block cache, the space estimate and the budget each have a mutex. None of them is held while another
// is taken or during I/O. The mutex of the view pool is taken before any of those four.
package volume
