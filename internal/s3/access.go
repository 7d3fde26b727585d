package s3

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// authorize returns an error unless the client is allowed to perform the requested operation.
func (c *call) authorize(right rights.Op) error {
	switch {
	case c.bucket == "" && c.client.Name == "":
		return s3err.AccessDenied
	case c.bucket == "":
		return nil // ListBuckets lists only the buckets that the client may read or write.
	case c.op.Name == "DeleteObjects" && c.client.Name != "" && foci.ValidateBucket(c.bucket) == nil && !rights.IsReserved(c.bucket):
		return nil // Each key is authorized separately.
	}
	version := c.query.Get("versionId")
	if err := c.may(right, c.op.Name, version, c.bucket, c.key); err != nil {
		return err
	}
	if c.op.Name == "GetObjectAttributes" {
		return c.notDenied("GetObject", version, c.bucket, c.key)
	}
	return nil
}

// may authorizes an operation. It fails if the bucket's policy denies the operation, or if none of
// the access key's rights, the policy and the ACL allows it. version is the version ID that the
// operation accesses, or "".
func (c *call) may(right rights.Op, call, version, bucket, key string) error {
	return c.checkAccess(&access{right: right, call: call, version: version, name: foci.Name{Bucket: bucket, Key: key}})
}

// decide applies the key's rights, the policy and the ACLs to an access.
func (c *call) decide(q *access) error {
	call, bucket := q.call, q.name.Bucket
	switch {
	case foci.ValidateBucket(bucket) != nil && call == "CreateBucket":
		return s3err.InvalidBucketName
	case foci.ValidateBucket(bucket) != nil:
		return s3err.NoSuchBucket
	case rights.IsReserved(bucket):
		return s3err.AccessDenied
	case c.client.Name == "" && signedOnly[call] != nil && !q.onNewObject:
		return signedOnly[call]
	case c.client.Link != nil && !c.linkAllows(q):
		return s3err.AccessDenied // Neither a policy nor an ACL extends a share link.
	}
	owns := q.implied || c.linkAllows(q) || c.client.Rights.Allows(q.right, bucket)
	if owns && strings.HasSuffix(call, "BucketPolicy") {
		return nil // Otherwise a faulty policy could lock everyone out of correcting it.
	}
	policy, err := c.policy(bucket)
	if err != nil {
		return err
	}
	r := c.accessRequest(q)
	if !owns && policy != nil {
		block, err := c.publicAccessBlock(bucket)
		if err != nil {
			return err
		}
		r.RestrictPublic = block.RestrictPublicBuckets
	}
	switch d := policy.Decide(r); {
	case q.err != nil:
		return q.err
	case d == iam.Denied:
		return c.explicitDeny(policy, r)
	case d == iam.Allowed && strings.HasSuffix(call, "BucketPolicy"):
		return s3err.MethodNotAllowed
	case d == iam.Allowed, owns:
		return nil
	}
	if allowed, err := c.aclAllows(q, r); err != nil || allowed && call != "DeleteObjects" {
		return err
	}
	return c.explain(policy, s3err.AccessDenied)
}

// notDenied fails if the bucket's policy denies an action that the request performs as a side
// effect. Unlike [call.may], it does not require an Allow.
func (c *call) notDenied(call, version, bucket, key string) error {
	return c.checkAccess(&access{implied: true, call: call, version: version, name: foci.Name{Bucket: bucket, Key: key}})
}

func (c *call) accessRequest(q *access) *iam.Request {
	r := &iam.Request{Principal: c.client.Name, Action: iam.Action(q.call, q.version != ""), Resource: q.name.Bucket}
	if q.name.Key != "" {
		r.Resource += "/" + q.name.Key
	}
	r.Value = func(key string) (string, bool) { return c.value(q, key) }
	r.Values = func(key string) ([]string, bool) { return c.extendedValues(q, key) }
	return r
}

func (c *call) explicitDeny(policy *iam.Policy, r *iam.Request) error {
	if c.client.Name == "" {
		return s3err.AccessDenied
	}
	return c.explain(policy, s3err.AccessDenied.With("User: %s is not authorized to perform: %s on resource: %q with an explicit deny in a resource-based policy",
		c.client.Name, r.Action, "arn:aws:s3:::"+r.Resource))
}

// explain adds a note to the denial of a signed request if the policy has unsupported elements and
// may therefore deny more than intended.
func (c *call) explain(policy *iam.Policy, denial *s3err.Fault) error {
	if c.client.Name == "" || !policy.Degraded() {
		return denial
	}
	return denial.With("%s (The bucket policy has an element that is not supported, so it may deny more than intended. "+
		"Put the policy again to see which element.)", denial.Msg)
}

// policy returns a bucket's policy, or nil if it has none.
func (c *call) policy(bucket string) (*iam.Policy, error) {
	v, err := c.setting(c.r.Context(), policyDocument, bucket)
	policy, _ := v.(*iam.Policy)
	return policy, err
}

// bucketACL returns the grants of the bucket's ACL that are in force.
func (c *call) bucketACL(bucket string) (iam.ACL, error) {
	v, err := c.setting(c.r.Context(), aclDocument, bucket)
	if err != nil {
		return nil, err
	}
	acl, _ := v.(iam.ACL)
	return c.inForce(bucket, acl)
}

// inForce returns the grants of an ACL that the bucket's settings do not disable.
func (c *call) inForce(bucket string, acl iam.ACL) (iam.ACL, error) {
	if len(acl) == 0 {
		return nil, nil
	}
	if owns, err := c.ownership(bucket); err != nil || owns == s3xml.Enforced {
		return nil, err
	}
	if block, err := c.publicAccessBlock(bucket); err != nil || block.IgnorePublicAcls {
		return acl.WithoutPublic(), err
	}
	return acl, nil
}

// signedOnly maps the operations that require a signature, regardless of any policy, to the error for
// an anonymous request.
var signedOnly = func() map[string]error {
	all := map[string]error{
		"CreateMultipartUpload":      s3err.AccessDenied.With("Anonymous users cannot initiate multipart uploads. Please authenticate."),
		"CopyObject":                 s3err.AccessDenied.With("Anonymous users cannot copy objects. Please authenticate."),
		"GetBucketOwnershipControls": s3err.AccessDenied.With("s3:GetBucketOwnershipControls does not support Anonymous requests!"),
	}
	for _, call := range [...]string{"PutBucketOwnershipControls", "DeleteBucketOwnershipControls"} {
		all[call] = s3err.AccessDenied.With("s3:PutBucketOwnershipControls does not support Anonymous requests!")
	}
	for _, call := range [...]string{"CreateBucket", "PutBucketAcl", "PutObjectAcl", "SelectObjectContent"} {
		all[call] = s3err.AccessDenied.With("Anonymous users cannot invoke this API. Please authenticate.")
	}
	return all
}()

// value returns the value of a condition key of the basic dialect.
func (c *call) value(q *access, key string) (string, bool) {
	one := func(values []string) (string, bool) {
		if len(values) == 0 {
			return "", false
		}
		return values[0], true
	}
	switch key {
	case "aws:sourceip":
		addr := c.clientAddr()
		return addr.String(), addr.IsValid()
	case "aws:securetransport":
		return strconv.FormatBool(c.secure()), true
	case "aws:currenttime":
		return c.cfg.Now().UTC().Format(time.RFC3339), true
	case "aws:epochtime":
		return strconv.FormatInt(c.cfg.Now().Unix(), 10), true
	case "aws:username":
		return c.client.Name, c.client.Name != ""
	case "aws:useragent":
		return one(c.r.Header["User-Agent"])
	case "aws:referer":
		return one(c.r.Header["Referer"])
	case "s3:x-amz-acl":
		name := c.writeHeader(q, aclHeader)
		return name, name != ""
	case "s3:versionid":
		return q.version, q.version != ""
	}
	return one(c.query[strings.TrimPrefix(key, "s3:")]) // prefix, delimiter, max-keys
}

// ownership returns a bucket's object ownership setting. The default, s3xml.Enforced, disables
// ACLs.
func (c *call) ownership(bucket string) (string, error) {
	v, err := c.setting(c.r.Context(), ownershipDocument, bucket)
	if v == nil {
		return s3xml.Enforced, err
	}
	return v.(string), err
}

// getOwnership handles GetBucketOwnershipControls.
func (c *call) getOwnership() error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	owns, err := c.ownership(c.bucket)
	if err != nil {
		return err
	}
	if owns == "" {
		return s3err.NoSuchOwnership
	}
	out := new(s3xml.Ownership)
	out.Rule.ObjectOwnership = owns
	return c.answer(http.StatusOK, out)
}

// checkOwnership refuses to disable ACLs while the bucket's ACL grants access to others, because
// those users would lose their access without notice.
func (c *call) checkOwnership(parsed any) error {
	if parsed != s3xml.Enforced {
		return nil
	}
	c.forgetBucket() // Another gateway may just have changed the ACL.
	if owns, err := c.ownership(c.bucket); err != nil || owns == s3xml.Enforced {
		return err
	}
	v, err := c.setting(c.r.Context(), aclDocument, c.bucket)
	if acl, _ := v.(iam.ACL); len(acl) > 0 {
		return s3err.ACLWithOwnership
	}
	return err
}

// putOwnership handles PutBucketOwnershipControls.
func (c *call) putOwnership() error { return ownershipDocument.putChecked(c, c.checkOwnership) }

// deleteOwnership handles DeleteBucketOwnershipControls, after which a bucket may have an ACL.
func (c *call) deleteOwnership() error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	if err := c.keep(ownershipDocument, nil); err != nil {
		return err
	}
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}

// getBucketACL handles GetBucketAcl.
func (c *call) getBucketACL() error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	acl, err := c.bucketACL(c.bucket)
	if err != nil {
		return err
	}
	return c.answer(http.StatusOK, s3xml.NewACL(owner, acl))
}

// putBucketACL handles PutBucketAcl.
func (c *call) putBucketACL() error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	if err := c.requireACLs(); err != nil {
		return err
	}
	acl, err := c.receiveACL(iam.Canned)
	if err == nil {
		err = c.checkPublicACL(acl)
	}
	if err == nil {
		err = c.keepACL(acl)
	}
	if err != nil {
		return err
	}
	c.w.WriteHeader(http.StatusOK)
	return nil
}

// receiveACL reads and validates the ACL in the headers or the body of PutBucketAcl or PutObjectAcl.
func (c *call) receiveACL(canned func(string) (iam.ACL, error)) (iam.ACL, error) {
	in, err := c.content("")
	if err != nil {
		return nil, err
	}
	inHeaders := c.r.Header.Get(aclHeader) != "" || hasGrants(c.r.Header)
	var acl iam.ACL
	switch {
	case in.size > 0 && inHeaders:
		return nil, s3err.UnexpectedContent
	case inHeaders:
		acl, err = headerACL(c.r.Header, canned)
	case in.size == 0:
		return nil, s3err.MissingHeader
	default:
		acl, err = s3xml.ReadNewACL(in, ownerID)
	}
	if err == nil {
		err = in.rest()
	}
	if err != nil {
		return nil, err
	}
	return withoutOwner(acl), nil
}

// requireACLs fails if the bucket's ownership setting disables ACLs.
func (c *call) requireACLs() error {
	owns, err := c.ownership(c.bucket)
	if err == nil && owns == s3xml.Enforced {
		return s3err.ACLNotSupported
	}
	return err
}

// withoutOwner removes the grants to the owner, who always has full control.
func withoutOwner(acl iam.ACL) iam.ACL {
	return slices.DeleteFunc(slices.Clone(acl), func(g iam.Grant) bool { return g.Grantee == ownerID })
}

func (c *call) keepACL(acl iam.ACL) error {
	return c.keepXML(aclDocument, s3xml.NewACL(owner, withoutOwner(acl)))
}

// getPolicyStatus handles GetBucketPolicyStatus.
func (c *call) getPolicyStatus() error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	policy, err := c.policy(c.bucket)
	if err != nil {
		return err
	}
	if policy == nil {
		return s3err.NoSuchPolicy
	}
	return c.answer(http.StatusOK, &s3xml.PolicyStatus{IsPublic: policy.Public()})
}
