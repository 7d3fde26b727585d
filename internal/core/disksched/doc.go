// Package disksched decides when background work may use a storage device.
//
// Work proceeds in steps, and each step needs a turn. The rules are:
//
//  1. One step runs at a time, so a client's request waits behind at most one step.
//  2. While no client uses the device, steps follow each other without a pause.
//  3. While clients use the device, background work pauses after each step, so that it takes only its minimum share of the time.
//  4. Background work yields to more important background work in the same way, and also keeps a minimum share.
//  5. A turn expires. A step that hangs, or that waits for other work, therefore does not stop the other work.
//
// A turn is measured in elapsed time, which includes the step's CPU time. The rules therefore also protect the
// clients of an SSD, where the CPU is the limit.
//
// The package has no I/O, goroutines, locks or clock. The caller (the shell) does the following:
//
//  1. Call [Machine.ClientBegan] and [Machine.ClientEnded] around each request of a client.
//  2. Call [Machine.Request] before a step, and [Machine.Release] after the step or to withdraw the request.
//  3. Call [Machine.Next] after each of these calls, and at the time that Next has returned.
//  4. Run the step whose ticket Next returns, and size the step by [Machine.Step].
package disksched
