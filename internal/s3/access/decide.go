package access

import (
	"errors"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Authorize returns an error unless the client is allowed to perform the requested operation.
func (c *Checker) Authorize(right rights.Op) error {
	switch {
	case c.req.Bucket == "" && c.req.Client.Name == "":
		return s3err.AccessDenied
	case c.req.Bucket == "":
		return c.RequireInScope(c.req.Op.Name) // ListBuckets lists only the buckets that the client may read or write.
	case c.req.Op.Name == "DeleteObjects" && c.req.Client.Name != "" && foci.ValidateBucket(c.req.Bucket) == nil && !rights.IsReserved(c.req.Bucket):
		return nil // Each key is authorized separately.
	}
	version := c.req.Query.Get("versionId")
	if err := c.May(right, c.req.Op.Name, version, c.req.Bucket, c.req.Key); err != nil {
		return err
	}
	if c.req.Op.Name == "GetObjectAttributes" {
		return c.May(right, "GetObject", version, c.req.Bucket, c.req.Key) // AWS requires both actions.
	}
	return nil
}

// May authorizes an operation. It fails if the operation is outside the scope of the credentials, if a
// policy denies it, or if no right, policy or ACL allows it. version is the version ID that the
// operation accesses, or "".
func (c *Checker) May(right rights.Op, call, version, bucket, key string) error {
	return c.checkAccess(&access{right: right, call: call, version: version, name: foci.Name{Bucket: bucket, Key: key}})
}

// Permitted reports whether the client may perform an optional part of its request. It fails only if
// the decision cannot be made.
func (c *Checker) Permitted(right rights.Op, call, version, key string) (bool, error) {
	err := c.May(right, call, version, c.req.Bucket, key)
	if errors.Is(err, s3err.AccessDenied) {
		return false, nil
	}
	return err == nil, err
}

// NotDeniedOn fails if any policy denies an action that the request performs on an object as a side effect. The caller
// supplies the object's attributes. Unlike [Checker.May], it does not require an Allow.
func (c *Checker) NotDeniedOn(call, version string, n foci.Name, a *objmeta.Attributes) error {
	return c.checkAccess(&access{implied: true, call: call, version: version, name: n, object: a})
}

// decide makes every access decision, and records its cause in q.why. The order is:
//
//  1. The gateway's own rules, which no policy changes.
//  2. The Deny statements of the identity policies.
//  3. The scope of a named key or a session.
//  4. The Deny statements of the bucket policy.
//  5. The grants: the rights, the identity policies, the bucket policy and the ACLs. In the bucket of a file system,
//     wildcards do not count. An access that weakens a bucket needs a grant from an administrator.
//  6. A check that the access would not let the client evade a Deny statement of the bucket policy.
func (c *Checker) decide(q *access) error {
	err := c.decideGrant(q)
	if err == nil {
		err = c.refuseEvasion(q)
	}
	if err != nil && q.lacksAddress {
		if denial := q.denialIn(err); denial != nil {
			return denial.With("%s (A policy depends on the client's address, which is unknown, because the request has passed a proxy. "+
				"The server must list each proxy in its setting trusted_proxies, and the proxy must set X-Forwarded-For.)", denial.Msg)
		}
	}
	return err
}

// decideGrant performs the first five steps of [Checker.decide].
func (c *Checker) decideGrant(q *access) error {
	call, bucket := q.call, q.name.Bucket
	q.why = cause{source: ByGateway}
	switch {
	case foci.ValidateBucket(bucket) != nil && call == "CreateBucket":
		return s3err.InvalidBucketName
	case foci.ValidateBucket(bucket) != nil:
		return s3err.NoSuchBucket
	case rights.IsReserved(bucket):
		return s3err.AccessDenied
	case c.req.Client.Name == "" && signedOnly[call] != nil && !q.onNewObject:
		return signedOnly[call]
	case c.req.Client.Link != nil && !c.linkAllows(q):
		return s3err.AccessDenied // Neither a policy nor an ACL can give a share link additional access.
	}
	r := c.accessRequest(q)
	granted, err := c.checkIdentity(q, r)
	if err != nil {
		return err
	}
	byRights := q.implied || c.linkAllows(q) || c.req.Client.Rights.Allows(q.right, bucket)
	if q.weakening() != "" && !granted && !c.IsAdmin() {
		byRights = false
	}
	if byRights && !granted && c.passesOnTooMuch(q, r) {
		byRights = false
	}
	if (granted || byRights) && c.exposesFileSystem(q) && !c.isGrantedByName(q, r) {
		return c.decideWithoutWildcards(q, r)
	}
	if byRights {
		granted, q.why = true, cause{source: ByRights}
		if strings.HasSuffix(call, "BucketPolicy") {
			return nil // Otherwise a faulty policy could lock everyone out of correcting it.
		}
	}
	return c.decideInBucket(q, r, granted)
}

// decideInBucket applies the bucket's policy and the ACLs. The granted argument reports whether the client's own rights
// or policies allow the access.
func (c *Checker) decideInBucket(q *access, r *iam.Request, granted bool) error {
	policy, err := c.catalog.Policy(c.req.Context(), q.name.Bucket)
	if err != nil {
		return err
	}
	if !granted && policy != nil {
		block, err := c.catalog.PublicAccessBlock(c.req.Context(), q.name.Bucket)
		if err != nil {
			return err
		}
		r.RestrictPublic = block.RestrictPublicBuckets
	}
	r.Weakens = q.weakening() != ""
	d, by := policy.Explain(r)
	byPolicy := cause{source: ByBucketPolicy, match: iam.Match{Statement: by}}
	switch {
	case q.err != nil:
		return q.err
	case d == iam.Denied:
		q.why = byPolicy
		return c.explicitDeny(policy, r)
	case granted:
		return nil
	case r.Weakens && strings.HasSuffix(q.call, "BucketPolicy"):
		return q.refuseWeakening(r, nil)
	case r.Weakens && d != iam.Allowed:
		return q.refuseWeakening(r, policy)
	case d == iam.Allowed && strings.HasSuffix(q.call, "BucketPolicy"):
		q.why = cause{source: ByGateway, note: "a bucket policy cannot grant access to itself"}
		return s3err.MethodNotAllowed
	case d == iam.Allowed:
		q.why = byPolicy
		return nil
	}
	if allowed, err := c.aclAllows(q, r); err != nil || allowed && q.call != "DeleteObjects" {
		q.why = cause{source: ByACL}
		return err
	}
	if q.why.note != "" {
		return c.denial(q, r, "because no identity-based policy allows the action")
	}
	return c.explain(policy, s3err.AccessDenied)
}

func (c *Checker) accessRequest(q *access) *iam.Request {
	r := &iam.Request{Principal: c.req.Client.Name, Action: iam.Action(q.call, q.version != ""), Resource: q.name.Bucket, Claims: c.req.Client.Claims}
	if q.name.Key != "" {
		r.Resource += "/" + q.name.Key
	}
	r.Value = func(key string) (string, bool) { return c.value(q, key) }
	r.Values = func(key string) ([]string, bool) { return c.extendedValues(q, key) }
	if len(c.req.Client.Identity.Roles) > 0 {
		addRoles(r, c.req.Client)
	}
	return r
}

// addRoles completes the request of a client that acts in one or more roles.
func addRoles(r *iam.Request, client *account.Client) {
	id := &client.Identity
	if id.User == "" {
		r.Aliases = []string{id.Owner()}
	} else {
		user := *r
		user.Principal, user.Value = id.User, func(key string) (string, bool) {
			if key == "aws:username" {
				return id.User, true
			}
			return r.Value(key)
		}
		r.AsUser = &user
	}
	for _, role := range id.Roles {
		r.Aliases = append(r.Aliases, iam.RolePrefix+role.Name)
	}
	for _, name := range client.EndedRoles {
		r.Ended = append(r.Ended, iam.RolePrefix+name)
	}
}

func (c *Checker) explicitDeny(policy *iam.Policy, r *iam.Request) error {
	if c.req.Client.Name == "" {
		return s3err.AccessDenied
	}
	return c.explain(policy, s3err.AccessDenied.With("User: %s is not authorized to perform: %s on resource: %q with an explicit deny in a resource-based policy",
		c.req.Client.Name, r.Action, "arn:aws:s3:::"+r.Resource))
}

// explain adds a note to the denial of a signed request if the policy has unsupported elements and
// may therefore deny more than intended.
func (c *Checker) explain(policy *iam.Policy, denial *s3err.Fault) error {
	if c.req.Client.Name == "" || !policy.Degraded() {
		return denial
	}
	return denial.With("%s (The bucket policy has an element that is not supported, so it may deny more than intended. "+
		"Put the policy again to see which element.)", denial.Msg)
}

// signedOnly lists the operations that require a signature regardless of any policy. It maps each operation to the
// error that an anonymous request gets.
var signedOnly = func() map[string]error {
	all := map[string]error{
		"CreateMultipartUpload":      s3err.AccessDenied.With("Anonymous users cannot initiate multipart uploads.  Please authenticate."),
		"CopyObject":                 s3err.AccessDenied.With("Anonymous users cannot copy objects.  Please authenticate."),
		"GetObjectAttributes":        s3err.AccessDenied.With("Request has no authentication!"),
		"GetBucketOwnershipControls": s3err.AccessDenied.With("s3:GetBucketOwnershipControls does not support Anonymous requests!"),
	}
	for _, call := range [...]string{"PutBucketOwnershipControls", "DeleteBucketOwnershipControls"} {
		all[call] = s3err.AccessDenied.With("s3:PutBucketOwnershipControls does not support Anonymous requests!")
	}
	for _, call := range [...]string{"CreateBucket", "PutBucketAcl", "PutObjectAcl", "SelectObjectContent", "PutBucketNotificationConfiguration"} {
		all[call] = s3err.AccessDenied.With("Anonymous users cannot invoke this API. Please authenticate.")
	}
	return all
}()
