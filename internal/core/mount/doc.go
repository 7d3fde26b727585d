// Package mount implements one mount of a file system: the POSIX operations, and the leases, journal and
// recovery beneath them. docs/internals/file-system.md explains the protocol, and package fsformat defines
// the stored objects.
//
// The caller does the following, in order:
//
//  1. Create a [Machine] with [New].
//  2. Call [Machine.SetTime] and [Machine.Run]. Send each [Request] to the object store, and pass its
//     result to [Machine.Deliver].
//  3. Repeat step 2 at [Output.Wake], and whenever [Machine.NeedsRun] reports true.
//  4. For a file system operation, call [Machine.Begin] and one method of the [Call]. If the method
//     returns [ErrWait], repeat it after each Run. Then call [Call.End].
//  5. Run [Call.Shutdown] to store everything, and call [Machine.Stop].
//
// An operation runs against cached pages. If it lacks a page or a lease, it starts a task that fetches the
// page, and returns ErrWait without having changed anything. The first attempt that has all pages and
// leases makes all changes at once, so operations are atomic without locks.
//
// A task is a sequence of requests, such as a checkpoint or a recovery. Tasks are coroutines, so each
// sequence reads from top to bottom. They run only inside Run, one at a time and in a fixed order, and the
// same inputs always give the same outputs. Any state may change while a task waits.
//
// The package does no I/O and has no locks, clock or randomness.
package mount
