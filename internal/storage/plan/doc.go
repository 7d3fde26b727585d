// Package plan computes the index rows of records. The committer and recovery both use it, so a rebuilt index equals the
// index that the commits produced.
//
// A [Plan] owns the records that are admitted but may not be in the index yet. It also owns each segment's count of
// live records, which already reflects those records. To add a record, the caller does these steps in log order:
//
//  1. Call [Plan.Open] for the record's object, and [Plan.Find] to detect a duplicate.
//  2. Call [Plan.Next], which does all reads of the index. After an error, the record can still be rejected.
//  3. Append the record to the log, and call [Plan.Add] with its location.
//  4. Call [Plan.Close].
//  5. Call [Plan.WriteLive] once for the whole batch, and commit the rows.
//  6. Call [Plan.Release] for each record of the batch, or [Plan.Forget] for all of them.
//
// The package has no goroutines or locks. A Plan belongs to recovery at startup, and then to the commit worker that
// holds the lock committer.turn.
package plan
