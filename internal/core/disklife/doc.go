// Package disklife decides what a node does with the disk of one backend: whether the node opens the directory, offers it
// for a refill, creates the backend, erases old data, or waits. Package diskhealth classifies the mount and counts the
// faults, and package diskgen decides whether a directory is the right copy.
//
// An inspection examines the backend's path once. A status poll requests the status of every node.
// An "offer" is a random disk generation that the node reports for an empty directory. A backend is "vacant" when healing
// has moved all of its ranges to other disks. The data of a vacant backend is "obsolete", because the cluster may have
// destroyed the tombstones that hide deleted objects in that data.
//
// The machine maintains these invariants:
//
//  1. Obsolete, outdated and partly erased data is never opened without an operator's order to merge it.
//  2. The node writes nothing to the mount point of an absent disk, or to a foreign disk.
//  3. The node never replaces a lost disk by its own decision. It creates a backend in place of a lost directory only
//     after the layout has named the offer, or after the node has recorded an operator's order. An offer belongs to one
//     directory, and is used once.
//  4. Only the obsolete data of a vacant backend is erased, and only when no [Hold] applies.
//  5. An "extra" backend lies in the directory of a disk's "main" backend. The extra backend is created only while the
//     main backend is served from that directory. [Leftover] decides about the files of an extra backend that has left
//     the layout.
//
// A [Machine] is volatile, and a starting node has the zero value. Everything that must survive a restart is in the
// [Record] or on the disk, and is written before the action that depends on it.
//
// The package has no goroutines, locks or clock. For a backend that is not open, the caller must:
//
//  1. Bind its I/O to the file system at the backend's path, and gather the [Facts]. Test a write if
//     [Machine.NeedsWriteTest] says so. Call [Machine.Hung] if the disk does not respond.
//  2. Call [Machine.Step], unless the layout has changed meanwhile or may have diverged.
//  3. Perform the action on the same file system. If Open, Create or Erase fails, call [Machine.Fail].
//  4. Repeat these steps: periodically after Wait or a failure, and otherwise at once, until the backend is open.
//
// For an open backend, the caller must test the disk periodically and call [Check]. Whenever the layout changes
// or a backend opens, the caller must store the results of [Record.Listed] and [Record.Served].
package disklife
