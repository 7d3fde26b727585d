// Package scrubber checks one backend for damage in the background. A pass first verifies every
// record in the log and looks it up in the index. It then verifies that every index row points
// to the right record. Package core/scrub schedules the steps.
//
// Damaged records are added to a list (package damage); reads of them fail with Corrupt whether
// or not they are listed. If the index disagrees with the log, the log wins and the next start
// rebuilds the index.
//
// One step reads about 1 MiB of the log or checks about a thousand rows. A log step evicts the
// pages that it loaded into the page cache. The position is saved to a file every few minutes; if
// that file is lost, the pass restarts.
//
// A Scrubber runs one goroutine from Start to Stop. Scrubber.mu is held briefly, and no other
// lock is taken under it.
package scrubber
