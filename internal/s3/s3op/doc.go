// Package s3op knows the calls of the S3 API by name, and finds the one that a request
// makes. It has no state.
package s3op
