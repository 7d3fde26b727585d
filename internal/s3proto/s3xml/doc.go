// Package s3xml defines the XML bodies of S3 requests and responses. Its parsers limit the length,
// depth and number of elements of a request. It has no state.
package s3xml
