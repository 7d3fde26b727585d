package access

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// checkIdentity fails if the client's identity policies deny an access, or if the access is outside the scope of the
// credentials. Otherwise it reports whether an identity policy allows the access.
func (c *Checker) checkIdentity(q *access, r *iam.Request) (granted bool, err error) {
	client := c.req.Client
	q.why = cause{source: ByDefault}
	if len(client.Policies) > 0 {
		if granted, err = c.evaluate(q, r, client.Policies, client.Rights); err != nil {
			return false, err
		}
	}
	why := q.why
	if err := c.checkScope(q, r); err != nil {
		return false, err
	}
	q.why = why
	return granted, nil
}

// checkKeyPolicies fails unless the policies of a named key, if it has any, allow an access.
func (c *Checker) checkKeyPolicies(q *access, r *iam.Request) error {
	policies := c.req.Client.KeyPolicies
	if len(policies) == 0 {
		return nil
	}
	q.why = cause{}
	allowed, err := c.evaluate(q, r, policies, rights.Rights{})
	if err != nil || allowed || q.implied {
		return err
	}
	q.why.source = ByKeyPolicy
	return c.denial(q, r, "because no policy of the access key allows the action")
}

// evaluate fails if identity policies deny an access, and otherwise reports whether they allow it. The parameter named
// "has" holds the client's rights, which apply in addition to the policies.
func (c *Checker) evaluate(q *access, r *iam.Request, policies iam.Attachments, has rights.Rights) (bool, error) {
	const explicit = "with an explicit deny in an identity-based policy"
	d, match := policies.Decide(r)
	if q.err != nil {
		return false, q.err
	}
	if d == iam.Denied {
		q.why = cause{source: ByIdentityPolicy, match: match}
		if match.Policy == nil {
			q.why.note = "the policy is missing or damaged, so it denies everything"
		}
		return false, c.denial(q, r, explicit)
	}
	passed := passedOn[q.call]
	if q.onNewObject { // The client already knows the content that it writes, so there is no read to restrict.
		passed = nil
	}
	for _, t := range q.exposed(passed) {
		if deny, found := policies.MayDeny(r, t); found {
			q.why = cause{ByIdentityPolicy, deny, fmt.Sprintf("%s could be used to evade the Deny of %s", q.call, t.Action)}
			return false, c.denial(q, r, explicit)
		}
	}
	if d != iam.Allowed {
		return false, nil
	}
	if t, missing := q.missingAction(r, passed, policies, has); missing {
		q.why.note = fmt.Sprintf("%s also needs %s without conditions, on everything that the change affects", q.call, t.Action)
		return false, nil
	}
	q.why = cause{source: ByIdentityPolicy, match: match}
	return true, nil
}

var dataCalls = []string{"ListObjects", "GetObject", "PutObject", "DeleteObject"}

// passedOn lists the operations that delegate access to other clients or to the cluster, and maps each of them to the
// operations that it delegates. The client's identity policies do not restrict the recipients of that access. A client
// may therefore call such an operation only if its identity policies let it perform all the listed operations itself,
// on the whole bucket or on the one object.
var passedOn = map[string][]string{
	"PutBucketPolicy": dataCalls, "DeleteBucketPolicy": dataCalls, "PutBucketAcl": dataCalls,
	"PutPublicAccessBlock": dataCalls, "DeletePublicAccessBlock": dataCalls,
	"PutBucketOwnershipControls": dataCalls, "DeleteBucketOwnershipControls": dataCalls,
	"PutBucketLifecycleConfiguration": {"DeleteObject"},
	"PutBucketLogging":                {"ListObjects"}, // Logs reveal keys.
	"PutObjectAcl":                    {"GetObject"},
}

// passesOnTooMuch reports whether an access would delegate an operation that neither the client's rights nor its
// identity policies allow, and notes that operation in q.why. Without this check, a client with only the write right
// could grant itself read access.
func (c *Checker) passesOnTooMuch(q *access, r *iam.Request) bool {
	if q.implied || q.onNewObject || c.IsAdmin() {
		return false
	}
	t, missing := q.missingAction(r, passedOn[q.call], c.req.Client.Policies, c.req.Client.Rights)
	if missing {
		q.why.note = fmt.Sprintf("%s also needs the read right, because the request could grant %s to others", q.call, t.Action)
	}
	return missing
}

// missingAction returns the first delegated operation that the client may not perform itself. The client's rights or
// policies must allow each operation on everything that the access affects.
func (q *access) missingAction(r *iam.Request, calls []string, policies iam.Attachments, has rights.Rights) (iam.Target, bool) {
	for _, call := range calls {
		if t := q.target(iam.Action(call, false)); !has.Allows(RightFor(call), q.name.Bucket) && !policies.AllowsAll(r, t) {
			return t, true
		}
	}
	return iam.Target{}, false
}

// exposed returns the requests that an access would let others make through the given operations. The access is refused
// if a Deny matches any of these requests.
func (q *access) exposed(calls []string) (all []iam.Target) {
	if q.call == "PutBucketPolicy" { // A bucket policy can grant any action in an existing bucket.
		for _, action := range iam.SupportedActions() {
			if action != iam.ListAllBuckets && action != "s3:CreateBucket" {
				all = append(all, q.target(action))
			}
		}
		return all
	}
	for _, call := range calls {
		all = append(all, q.target(iam.Action(call, false)), q.target(iam.Action(call, true)))
	}
	return all
}

// target returns the requests for an action on the accessed object, or on the whole bucket if the access names no
// object.
func (q *access) target(action string) iam.Target {
	if q.name.Key != "" {
		return iam.Target{Action: action, Resource: q.name.Bucket + "/" + q.name.Key}
	}
	return iam.InBucket(action, q.name.Bucket)
}

// denial returns AWS's error for an access that a policy does not permit.
func (c *Checker) denial(q *access, r *iam.Request, why string) error {
	if q.why.note != "" {
		why += " (" + q.why.note + ")"
	}
	return s3err.AccessDenied.With("User: %s is not authorized to perform: %s on resource: %q %s", c.req.Client.Name, r.Action, "arn:aws:s3:::"+r.Resource, why)
}

// Visible reports whether ListBuckets shows a bucket to a client. It does so if the client's rights or identity
// policies could allow something in the bucket, or if those policies allow s3:ListAllMyBuckets. A bucket is hidden if
// it is outside the limits of a named key, or if the policies deny all access to its data. Bucket policies and ACLs do
// not count.
func Visible(client *account.Client, bucket string) bool {
	if rights.IsReserved(bucket) || !client.Within(rights.Read, bucket) && !client.Within(rights.Write, bucket) {
		return false
	}
	hasRight := client.Rights.Allows(rights.Read, bucket) || client.Rights.Allows(rights.Write, bucket)
	if len(client.Policies)+len(client.KeyPolicies) == 0 {
		return hasRight
	}
	r := visibilityRequest(client)
	shows := func(policies iam.Attachments, hasRight bool) bool {
		open := slices.ContainsFunc(dataCalls, func(call string) bool {
			return !policies.DeniesAll(r, iam.InBucket(iam.Action(call, false), bucket))
		})
		return open && (hasRight || policies.MayAllowIn(r, bucket) || policies.AllowsAll(r, iam.Target{Action: iam.ListAllBuckets}))
	}
	return shows(client.Policies, hasRight) && shows(client.KeyPolicies, len(client.KeyPolicies) == 0)
}
