// Package s3xml defines the XML bodies of S3: what clients send, read within bounds of
// length, depth and number, and what they are answered. It has no state.
package s3xml
