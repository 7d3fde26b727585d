// Package nowait makes system calls that cannot block without telling Go's scheduler: reads and
// writes of non-blocking sockets. Never use it for files: any call on a file can wait for a disk,
// and a raw call that waits stops the whole process at the next garbage collection.
//
// An ordinary call wakes the runtime's monitor thread. The monitor then looks every 20 µs for a
// call that has lasted that long, and hands its processor to another thread. In a process that
// answers small requests this takes a tenth to a fifth of the processor time, and gains nothing
// where no call blocks (docs/adr/0078-calls-that-cannot-block-bypass-the-scheduler.md).
//
// Outside Linux, and under the race detector, all calls are ordinary ones.
//
// The package has one timer and no goroutines. A [Conn] has one lock for reading and one for
// writing, which are never held together.
package nowait
