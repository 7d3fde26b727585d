// Package s3 serves the cluster to S3 clients: buckets, objects and uploads in parts, over
// HTTP. docs/guides/s3.md lists what it answers.
//
// A request is a call: it is named by package operation, its signature is verified by
// package signature, the rights of its access key are checked, and its handler runs a few
// operations of package client. Objects are those of the cluster, so what S3 clients store
// other clients read, and the other way round. What S3 alone knows of buckets and uploads
// is kept in the reserved bucket foci.s3, so each server of a cluster answers alike.
//
// Content is streamed: a request holds at most 16 MiB (a copy 32 MiB), and package limit
// admits a request before its body is read. The package owns the listener and the goroutine that accepts; net/http adds one
// for each connection. It has no locks of its own.
package s3
