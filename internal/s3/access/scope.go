package access

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// checkScope fails if an access is outside the scope of the credentials. The scope consists of a named key's own rights
// and policies, and of a session's policies. The scope grants nothing, and no bucket policy or ACL can widen it.
//
// The scope is checked before any grant counts. Restricted credentials therefore never have more access than the
// credentials from which they were derived.
func (c *Checker) checkScope(q *access, r *iam.Request) error {
	if err := c.checkKeyScope(q); err != nil {
		q.why = cause{source: ByKeyLimit}
		return err
	}
	if err := c.checkKeyPolicies(q, r); err != nil {
		return err
	}
	session := c.req.Client.Session
	if session == nil || len(session.Policy) == 0 {
		return nil
	}
	q.why = cause{source: BySessionPolicy}
	policies, ok := session.Compiled(compilePolicies).(iam.SessionPolicies)
	if !ok {
		return s3err.AccessDenied.With("The session policy has an element that this gateway does not support. Upgrade the gateway, or get new credentials from it.")
	}
	why := "because no session policy allows the action"
	switch d := policies.Decide(r); {
	case q.err != nil:
		return q.err
	case d == iam.Denied:
		why = "with an explicit deny in a session policy"
	case d == iam.Allowed, q.implied:
		return nil
	}
	return c.denial(q, r, why)
}

// compilePolicies returns the [iam.SessionPolicies] of a session, or an error.
func compilePolicies(encoded []byte) any {
	policies, err := iam.ParseSessionPolicies(encoded)
	if err != nil {
		return err
	}
	return policies
}

// ownerOnly lists the operations that a restricted key may never call. The operations that set versioning, object lock,
// encryption and notifications are not listed, because they can also add protection.
var ownerOnly = map[string]bool{
	// These operations could give the key's holder access that is wider than the key, or that outlasts the key.
	"PutBucketPolicy": true, "DeleteBucketPolicy": true, "PutBucketAcl": true, "PutPublicAccessBlock": true, "DeletePublicAccessBlock": true,
	"PutBucketOwnershipControls": true, "DeleteBucketOwnershipControls": true, "PutBucketCors": true, "DeleteBucketCors": true,
	// A stolen key must not be able to hide its requests.
	"PutBucketLogging": true,
	// Lifecycle rules delete with the cluster's rights, whatever the policy denies, and keep running after the key has
	// expired or been removed.
	"PutBucketLifecycleConfiguration": true, "DeleteBucketLifecycle": true,
	// A website's redirects outlast the key.
	"PutBucketWebsite": true, "DeleteBucketWebsite": true,
	// A bucket that is removed and created again has none of its settings.
	"DeleteBucket": true, "DeleteBucketEncryption": true,
}

// RestrictedKeyError returns the denial of a change that is forbidden to a restricted key, which is a named key with
// its own rights or an expiry. The argument completes the phrase "The key cannot".
func RestrictedKeyError(change string) error {
	return s3err.AccessDenied.With("An access key with its own rights or an expiry cannot %s. Use the credentials of the key's owner.", change)
}

// checkKeyScope applies the restrictions of a named key, which also apply to the key's sessions.
func (c *Checker) checkKeyScope(q *access) error {
	client, bucket := c.req.Client, q.name.Bucket
	switch {
	case !client.Restricted() || q.implied || bucket == "":
	case !client.Within(q.right, bucket):
		return s3err.AccessDenied.With("The rights of this access key do not allow %s in bucket %s. Use a key with the right %s=%s.", q.call, bucket, bucket, q.right)
	case ownerOnly[q.call]:
		return RestrictedKeyError("call " + q.call)
	case q.weakening() != "":
		return RestrictedKeyError(q.weakening())
	case q.call == "PutObjectAcl" && !client.Within(rights.Read, bucket):
		return s3err.AccessDenied.With("An access key that may not read bucket %s cannot grant access to its objects. Use a key with the right %s=rw.", bucket, bucket)
	}
	return nil
}

// RequireInScope fails if an operation on the request's bucket is outside the scope of a named key or a session, or if
// the client's identity policies deny it. A client with identity policies also needs a right or an Allow.
// RequireInScope consults neither the bucket's policy nor its ACL, so it suits requests that have no bucket yet.
func (c *Checker) RequireInScope(call string) error {
	return c.requireInScope(&access{right: rights.Write, call: call, name: foci.Name{Bucket: c.req.Bucket}})
}

func (c *Checker) requireInScope(q *access) error {
	client, r := c.req.Client, c.accessRequest(q)
	granted, err := c.checkIdentity(q, r)
	if err != nil || granted || q.name.Bucket == "" {
		return err
	}
	if (len(client.Policies) == 0 || client.Rights.Allows(q.right, q.name.Bucket)) && !c.passesOnTooMuch(q, r) {
		return nil
	}
	return c.denial(q, r, "because no identity-based policy allows the action")
}
