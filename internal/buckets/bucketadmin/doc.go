// Package bucketadmin creates, configures and removes buckets for the command line and the web console,
// so that both apply the same checks. It is a part of the S3 packages because a bucket's uploads and
// lifecycle rules are stored as the gateway's records.
//
// The package has no state, goroutines or locks.
package bucketadmin
