// Package s3op lists the operations of the S3 API and finds the operation that an HTTP request
// invokes. It has no state.
package s3op
