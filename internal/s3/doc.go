// Package s3 is the S3 gateway. It serves buckets, objects and multipart uploads over HTTP.
// docs/reference/s3-calls.md lists the supported operations.
//
// Each request goes through these steps:
//
//  1. Package s3op identifies the operation.
//  2. Package sigv4 verifies the signature.
//  3. Package access authorizes the request, and package throttle charges it to the rate limits.
//  4. This package refuses the headers and parameters that the operation would ignore.
//  5. A handler in package objects, multipart, buckets or objlock runs a few operations of package client.
//
// The STS calls share the port. Package sts parses and handles them, and this package verifies their signatures.
//
// A handler cannot reach the Server or its configuration. Each handler is a method of a struct whose fields
// are its dependencies, and wiring.go supplies them.
//
// S3 objects are ordinary Foci objects, so S3 clients and native clients see each other's data.
// The objects of an export are the files of a file system, which package fsexport reads.
// State that only S3 needs, such as bucket settings and open uploads, is stored in the reserved
// bucket foci.s3, so any gateway can serve any request.
//
// Content is streamed. A request holds at most 16 MiB in memory (a copy 32 MiB), and package limit
// admits a request before its body is read.
//
// A Server runs one goroutine that accepts connections, up to four for periodic tasks, and up to 1,024 that clean up
// after uploads, four at a time. Package net/http adds one per connection, and each copy adds one that sends keep-alive
// bytes. This package has no locks of its own.
package s3
