// Package s3store talks to another S3 store, for imports, mirrors and backups. It is a thin layer on minio-go.
//
// Most of the layer is an HTTP transport, so it also protects the calls that are made with [Store.Client]:
//
//   - A request fails if the store makes no progress for the stall timeout.
//   - After a throttling response, all requests to the store pause.
//   - An error document with the status 200 becomes an error response, which minio-go retries.
//   - If the store responds to a request for a bucket's setting with a listing, the result is an error of the class
//     [Unsupported].
//   - An object arrives as it was stored, even if the store would decompress it or add headers (stored.go).
//   - A redirect is never followed.
//   - Request and response bodies share one bandwidth limit.
//
// The key pair comes only from the destination. The package reads no credential from the environment, from a
// file or from a metadata service. If the destination names no region, the package asks the store for each bucket's
// region. Requests go only to the destination's host or to a bucket's subdomain of it, except that a bucket at AWS is
// addressed at the AWS host of its region, and that the settings of an AWS account come from STS and S3 Control (aws.go).
//
// Use [Store.List] instead of minio-go's listings, which end without an error when they are canceled, and mistake any
// XML or HTML page for an empty bucket. Use [Store.Put] for uploads with bounded memory. [Classify] distinguishes an
// outage from an error that concerns one key. [Store.Probe] finds out which features a store lacks.
//
// [Store.Put] starts goroutines for the parts of a large object, and waits for them. No lock is held with another
// lock.
package s3store
