// Package accesslog writes the requests to a bucket, in the format of AWS's server access logs, to objects in another
// bucket.
//
// [Get], [Verify], [Set] and [Remove] manage a bucket's setting, and [Handlers] manages the setting for S3 clients.
// Each gateway has one [Logger]. A log line passes through the Logger in three steps:
//
//  1. [Logger.Record] looks the bucket's setting up in a cache. After a cache miss, the line waits in memory as a held
//     line while a goroutine reads the setting.
//  2. The line joins a batch in its bucket's queue. A batch remembers the logging setting that was in effect when its
//     requests were made.
//  3. The queue's goroutine authorizes the setting's owner again, and stores the batch as one object.
//
// A Logger that loses lines stores a [Gap]. [Check] reports the gaps, and the logs whose next delivery would be refused.
//
// The following invariants hold:
//
//   - A request never waits for I/O, and never writes to the node's log.
//   - Held lines and queued lines have separate memory limits, so requests for buckets without logging cannot displace
//     queued lines.
//   - If a bucket has logging, each of its lines is counted exactly once, as delivered or as lost.
//   - An idle Logger has no goroutines and no timers.
//
// The Logger's mutex is never held during I/O or with another lock.
package accesslog
