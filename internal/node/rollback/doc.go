// Package rollback keeps the wrong copy of a disk out of quorum. It performs the I/O for package diskgen, which defines
// the rule, the invariants and the terms.
//
// Storage nodes report the sync points of their backends to each other. Each node persists those sync points in
// lives.json in its directory, and responds to a report with the sync points from the earlier times that those backends
// were open. The file also holds the node's own sync points, so that a cluster of one machine can detect a rollback
// too. While no log grows, the package writes nothing.
//
// Goroutines: [Detector.Run] acts on the decisions. It starts one goroutine that reports to each other
// storage node, one that writes the file, and one that watches the logs. Detector.mu
// guards the validator and the memory, and is never held while sending or writing.
package rollback
