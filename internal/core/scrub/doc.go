// Package scrub schedules and paces a scrub. A scrub reads a backend's entire log to find
// corrupt records before they are needed, and then checks the index rows against the log.
//
// A pass covers the log as it was when the pass began. It runs as slowly as it can while still
// finishing within the period, and never faster than its limit. By default the limit is a fixed
// share of the disk's measured read rate and of the disk's time. If period and limit conflict, the
// limit wins and [Machine.Late] reports true. Steps yield to regular work for a bounded time.
//
// The package has no I/O, goroutines, locks or clock. The caller (the shell) does the
// following, in order:
//
//  1. Call [New] with the saved [State], and [Machine.Measured] once the disk's rate is known.
//  2. Call [Machine.Next] and carry out the [Step].
//  3. Report the result with [Machine.Begun], [Machine.Read] or [Machine.Checked].
//  4. If [Machine.Unsaved] reports true, save [Machine.State] and call [Machine.Saved].
//     Continue with step 2.
package scrub
