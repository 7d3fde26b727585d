// Package compactor reclaims a backend's disk space by rewriting segments. Package compaction chooses the segments, and
// package history decides which records are kept. Other parts of the backend use the compactor through its [Controls].
//
// The compactor owns the removal and shortening of segments, its statistics, and the file copied.json, which lists the
// [Originals]. It writes its copies through the commit queue. It also completes the list of destroyed records after an
// upgrade.
//
// One goroutine runs from [Controls.Start] until [Config.Closing] is closed. The locks compactor.mu, inFlightCopies.mu and
// Originals.mu are never nested, and no lock of another part is taken under them.
package compactor
