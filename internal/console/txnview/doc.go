// Package txnview turns transaction reports and trace steps into the data of the console's
// transactions page.
//
// [Summarize] groups the pending requests of all processes and says what each group waits for.
// [Draw] turns the steps of one trace into the rows of a waterfall.
//
// The package does no I/O and has no goroutines or locks. Its results are immutable.
package txnview
