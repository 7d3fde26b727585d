// Package lifecycle applies a bucket's lifecycle rules: it expires current objects, noncurrent
// versions and delete markers, and aborts abandoned multipart uploads.
//
// The types rule and sieve decide what has expired. Bucket.Run deletes it, and Bucket.Preview only
// reports it.
//
// A run keeps three invariants:
//
//  1. A current object is removed only by a compare-and-set on the version that was found to be
//     expired, so an object that is overwritten during the run stays.
//  2. A version is deleted by the ID that the store gave it, never as "null", and only if its
//     successor still existed just before. A version that is written during the run stays.
//  3. The bucket's rules are read again before each removal, because a run can take hours.
//
// Claim picks one of all servers to run the rules. The package has no state or locks; Run starts
// up to 16 goroutines.
package lifecycle
