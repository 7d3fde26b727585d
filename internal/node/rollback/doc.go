// Package rollback keeps a lost backend directory out of quorum. A directory is lost if it was
// emptied, was restored from an older copy, or has records that it cannot identify. Its replica could otherwise deny writes that it had
// acknowledged.
//
// Storage nodes report to each other the disk generation ([foci.Birth]) and the log position of each
// backend. Each node persists those reports in lives.json in its directory, and responds to a report
// with the state that it had recorded earlier. A response that contradicts the local directory
// reveals the loss. The file also holds the node's own backends, which protects a single machine. Package diskgen has the rules.
//
// Goroutines: [Detector.Run] acts on the verdicts. It starts one goroutine that reports to each other
// storage node, one that writes the file, and one that watches for new log segments. Detector.mu
// guards the validator and the remembered reports, and is never held while sending or writing.
package rollback
