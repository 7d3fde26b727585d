// Package lifecycle applies a bucket's lifecycle rules: it expires current objects, noncurrent
// versions and delete markers, and aborts abandoned multipart uploads.
//
// The types rule and sieve decide what has expired. A [Run] deletes the expired data of all buckets, and
// Bucket.Preview only reports the expired data of one bucket.
//
// A run keeps three invariants:
//
//  1. A current object is removed only by a compare-and-set on the content that was found to be
//     expired, so an object that is overwritten or appended to during the run stays.
//  2. A version is deleted by its internal ID, never by the ID "null", and only by a compare-and-set on the current
//     version. A version that is written or becomes current during the run stays.
//  3. The bucket's rules are read again before each removal, because a run can take hours.
//
// A run saves its [Progress], so that another process can continue the run. Two concurrent runs are safe.
// The package has no locks, and a run starts up to 16 goroutines.
package lifecycle
