// Package scrub schedules a scrub. A scrub reads a backend's entire log to find corrupt records
// before they are needed, and then compares the index with the log.
//
// A pass covers the log as it was when the pass began. The pass reads the log evenly over most of its period, so that
// it does not keep an idle disk busy; [Machine.AllowSleep] describes the exception. A pass that has fallen behind this
// schedule takes no pauses, and asks for a higher priority. A configured rate is an upper limit. If period and limit
// conflict, the limit wins and [Machine.Late] reports true.
//
// The package has no I/O, goroutines, locks or clock. The caller (the shell) does the
// following, in order:
//
//  1. Call [New] with the saved [State].
//  2. Call [Machine.Next], and carry out the [Step] when the device's I/O scheduler allows it.
//  3. Report the result with [Machine.Begun], [Machine.Read] or [Machine.Checked].
//  4. If [Machine.Unsaved] reports true, save [Machine.State] and call [Machine.Saved].
//     Continue with step 2.
package scrub
