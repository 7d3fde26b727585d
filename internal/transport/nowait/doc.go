// Package nowait reads and writes non-blocking sockets with raw system calls,
// which bypass Go's scheduler. Never use it for files: any file operation can
// wait for a disk, and a blocked raw call stops the whole process at the next
// garbage collection.
//
// An ordinary system call wakes the runtime's monitor thread (sysmon). The
// monitor then polls every 20 µs for calls that have lasted that long, and
// hands their processors to other threads. In a process that serves small
// requests this costs 10 to 20% of the CPU time, and gains nothing if no call
// blocks (docs/adr/0015-cheap-requests.md).
//
// Outside Linux, and under the race detector, the package uses ordinary calls.
//
// The package has one timer and no goroutines. A [Conn] has one lock for
// reading and one for writing, which are never held together.
package nowait
