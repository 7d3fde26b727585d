// Package compaction decides which log segment to compact next, and which records of an
// object's history may be dropped. It does no I/O. The caller (the store) does the following,
// in order:
//
//  1. Pass the sealed segments to [Chooser.Choose]. [Backlog.Urgent] reports whether
//     compaction must run at its full rate.
//  2. For each object in the chosen segment, add its transactions to a [Cut], and then to the
//     [Reach] of that cut. [Reach.Drops] reports which records may be dropped.
//  3. Call [Chooser.Examined] with the bytes that must be kept. Skip the segment if it returns
//     false.
//  4. Copy the kept records, delete the segment and call [Chooser.Removed]. If the segment is
//     unreadable, call [Chooser.Exclude] instead.
//
// The package has no goroutines or locks. A [Chooser] must be used by one goroutine.
package compaction
