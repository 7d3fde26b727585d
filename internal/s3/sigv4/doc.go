// Package sigv4 verifies requests that are signed by AWS Signature Version 4: in a
// header, in the query of a presigned URL, and chunk by chunk in the body.
//
// [Parse] reads what a request claims, [Claim.Verify] compares it with a secret key, and
// [Claim.Body] decodes and verifies the body while it is read. Nothing is allocated by a
// length that a request names. Of its types only Secrets has a lock, which is held alone.
package sigv4
