// Package sigv4 verifies AWS Signature Version 4: in the Authorization header, in the query of a
// presigned URL, and chunk by chunk in the body. It also verifies the older version 2, for which
// [ParseV2] replaces [Parse], and the signatures of STS calls, for which [ParseSTS] does.
//
// Call [Parse] to read a request's claim, [Claim.Verify] to check it against the client's secrets,
// and [Claim.Body] to decode and verify the body as it is read. The package never sizes an
// allocation by a length that the request supplies.
//
// Only [Secrets] has a lock, which is never held with another lock.
package sigv4
