// Package scrubber checks one backend for damage in the background. A pass first reads the log in order and verifies
// every record. It then compares the index with the log; see [comparison]. Neither phase seeks for each record. Package
// core/scrub schedules the steps, and the steps run in the turns of the device's scheduler.
//
// Damaged records are added to a list (package damage); reads of them fail with Corrupt whether
// or not they are listed. If the index disagrees with the log, the log wins and the next start
// rebuilds the index.
//
// A log step evicts the pages that it loaded into the page cache. The position in the log is saved to a file every few
// minutes; if that file is lost, the pass restarts. The comparison starts over after each restart.
//
// A Scrubber runs one goroutine from Start to Stop. Scrubber.mu is held briefly, and no other
// lock is taken under it.
package scrubber
