// Package backup writes all that a cluster stores to files of a directory, and loads them
// into another cluster: [Save], [Verify] and [Restore]. docs/operations/backup.md says what a backup
// holds; package archive has the files.
//
// # How a range is read
//
// Let a bucket be on n groups, and a quorum be q = n/2+1. An acknowledged write is on q
// groups, so any n−q+1 owners of its range include one that has it. A backup unites what so
// many have: it lists their objects, takes the logs from one of them, and compares them with
// the outlines of the others. Where these differ, the object is read record by record, from
// an owner that has each. The chunks of a large object are read when its head has been, so
// the backup never has a head whose chunks were written after their range was read.
//
// # Goroutines
//
// Save and Restore start as many as ranges or files are in work at a time, and return when
// all have ended. Each has its file and its records for itself. There is no lock but that of
// the list of finished files.
package backup
