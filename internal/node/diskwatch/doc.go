// Package diskwatch watches one directory's disk for I/O calls that do not return, and keeps a hung
// disk from blocking the rest of its node. Package diskhealth decides whether the disk is hung.
//
// A blocked system call cannot be interrupted, so its goroutine stays blocked until the disk
// recovers. A [Disk] limits the damage in three ways:
//
//  1. [Disk.Refusal] lets the node refuse new requests before they reach the disk.
//  2. [Disk.Hold] frees the shared resource that a blocked request occupies.
//  3. [Disk.Run] and [Disk.Apply] let a goroutine that works for all disks stop waiting for a hung disk.
//
// A Disk also keeps its I/O on the file system that [Disk.Attach] has found. [Disk.Check] tests the disk
// of an open backend, and [Disk.Inspect] describes the path of a backend that is not open.
//
// Goroutines: each Disk has one that ticks, one that probes, and one for each Run or Apply.
//
// Locks: Disk.mu and monitor.mu are never held with another lock, or during I/O or a callback.
package diskwatch
