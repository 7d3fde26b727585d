// Package hints stores a backend's hints for hinted handoff, and coordinates their delivery. The hints themselves are
// records in the [Log]. A [Store] owns the quotas of the senders, and the oldest version that each group has missed. It
// also tracks which hints are being stored, delivered, rewritten or deleted.
//
// The package has no goroutines. Callbacks run on the committer's workers, or before the call returns. Store.mu is held
// briefly, and never during a callback or a call to the Log.
package hints
