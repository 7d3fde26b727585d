// Package node is the server: it opens the backends of one process and serves the
// requests to a replica. It counts no quorums; the process of the caller does.
//
// serve.go lists the handlers, by file: put.go, get.go, repair.go. start.go determines
// the identity of the node, backends.go opens its directories, deliver.go delivers
// hints to other groups (hinted handoff), evidence.go validates times ahead of the
// clock, disks.go isolates hung disks. What goes on beside requests is in packages of its own: lives decides which
// backends vote, handover fills those that take something over, repair compares with other
// groups, collect frees what no object needs.
//
// Goroutines: one each for hint delivery, for searches of evidence and for the check of
// the clock, and one for each slow request. put, have and query run on the goroutine
// that reads the channel, and block only on a disk; the channel is closed if that disk hangs.
//
// Locks: inquiries.mu, then slots.mu; apartRequests.mu, then the lock of a diskwatch.Disk;
// asking.mu, hintBudget.mu and round.mu are held alone.
// No lock is held while a request is answered.
package node
