// Package backfill adds the detail rows to an index that was built without them, while the backend serves. Looking up
// each record of the log in the index would cost a seek. The backfill therefore lets the index sort the records:
//
//  1. It makes all further commits maintain detail rows, and seals the open segment.
//  2. It reads the headers of the sealed segments in log order, and stores each as a staged row, without a lookup.
//  3. It reads the staged rows in ID order, and merges them with the object rows. The committer writes the detail rows
//     of each record that is still at its staged location, and deletes the staged row.
//
// Each step is committed together with its progress, so a restart loses only the steps that the index has not flushed.
// If compaction moves a record, the move writes the record's detail rows. Step 3 also runs after every start, because a
// replay stages the large objects whose manifests it has not read.
//
// [Run] uses its caller's goroutine. The package has no locks.
package backfill
