// Package notification validates and stores the notification rules of buckets, for the S3 gateway and the command line.
// Each rule is stored as a job; see package job. Package notify sends the events.
//
// The package has no goroutines and no locks.
package notification
