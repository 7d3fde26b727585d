// Package paging reads the content of a resolved object in pages.
//
// A quorum read resolves an object to a set of records, and describes that set by
// its count and sum. The log of a replica can change while the content is read: a
// slow append may be ordered below the newest record, and compaction may drop
// records. A reader must return exactly the resolved records, or fail.
//
// The caller does the following, in order:
//
//  1. Create a [Scanner]. Send its [Request] to the groups that the request names,
//     and pass the reply to [Scanner.Add], until Add returns a [Snapshot]. If Add
//     fails with [ErrChanged] or Gone, resolve the object again. If the content came
//     with the version query, call [Inline] instead.
//  2. Create a [Reader] for each range with [Snapshot.Reader].
//  3. Call [Reader.Next] and carry out the [Step], until the step is [End]. Pass
//     the reply to each [Fetch] step to [Reader.Add]. [Compressed] describes how to read a
//     compressed record or chunk.
//
// Every reply must have passed quorum.Verify, which checks its order, lengths and hashes.
//
// The package keeps these invariants:
//
//  1. No byte is returned before the whole log has been listed and found equal to
//     the resolved set. The offset of a byte depends on every record before it, and
//     only the sum of all records shows that none was added or dropped.
//  2. A reader returns a record's bytes only if it knows that the record is in the snapshot. It skips other records in
//     a reply, and asks another group for a missing record.
//  3. Memory does not grow with the number of records, apart from one summary for each page of the log. When a reader
//     reaches a page, it lists that page again and compares the result with the summary.
//
// The first page of the listing carries payload, so a small object needs one request.
//
// The package does no I/O and has no goroutines or locks. A Snapshot is immutable,
// and any number of readers may share it.
package paging
