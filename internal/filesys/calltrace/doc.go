// Package calltrace tracks the calls that a mount is serving. It logs the calls that wait for a long time, and streams
// calls to the readers of a trace.
//
// A call costs one allocation and two short critical sections. The path of the call's file is looked up only when the
// call is reported. A reader that falls behind loses records, and never delays a call. Nothing here waits for the
// cluster or the kernel, so the reports continue while the mount is stuck.
//
// The package starts no goroutines. Tracker.mu may be taken under the volume's lock, and no callback runs under it.
package calltrace
