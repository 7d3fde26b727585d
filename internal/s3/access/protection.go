package access

import (
	"cmp"
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// This file decides who may weaken a lock or a protection of a bucket. Package catalog decides which changes weaken a bucket.
//
// An access that weakens a bucket is authorized like any other access, except that these grants do not count: the write right
// without the admin right, an ACL, and a statement of the bucket policy whose author could not weaken the bucket. A restricted key is always
// refused.

// LiftsHold is the value of [Query.Weakens] for lifting a legal hold.
const LiftsHold = "lift a legal hold"

// weakeningCalls lists one representative operation for each policy action that can weaken a bucket or a lock.
var weakeningCalls = []string{
	bypass, "PutObjectLegalHold", "PutObjectLockConfiguration", "PutBucketVersioning", "PutBucketEncryption", "PutPublicAccessBlock",
	"PutBucketPolicy", "DeleteBucketPolicy", "DeleteBucket", "PutBucketNotificationConfiguration", "PutBucketLogging",
}

// Editor returns a client as the editor of the bucket that a query names. The query supplies the client's connection.
func (a Authorizer) Editor(ctx context.Context, client *account.Client, q Query) catalog.Editor {
	return a.checker(ctx, client, &q)
}

// IsAdmin implements [catalog.Editor].
func (c *Checker) IsAdmin() bool { return c.req.Client.Rights.Allows(rights.Admin, "") }

// IsRestricted implements [catalog.Editor].
func (c *Checker) IsRestricted() bool { return c.req.Client.Restricted() }

// IsGrantee implements [catalog.Editor]. A key or a session never counts, because its owner may have the write right.
func (c *Checker) IsGrantee() bool {
	client := c.req.Client
	return c.User() != "" && !client.Restricted() && client.Session == nil && !client.Rights.Allows(rights.Write, c.req.Bucket)
}

// User implements [catalog.Editor].
func (c *Checker) User() string { return cmp.Or(c.req.Client.Identity.Owner(), c.req.Client.Name) }

// MayWeaken implements [catalog.Editor], for the bucket or the version that the request names.
func (c *Checker) MayWeaken(operation, change string) error {
	return c.checkAccess(&access{right: rights.Write, call: operation, version: c.req.Query.Get("versionId"), name: c.req.Name(), weakens: change})
}

// MayWeakenAll implements [catalog.Editor]. The bucket's own policy does not count, because the client is about to replace it.
func (c *Checker) MayWeakenAll() bool {
	client := c.req.Client
	if client.Restricted() || client.Session != nil && len(client.Session.Policy) > 0 {
		return false
	}
	r := c.accessRequest(&access{call: "PutBucketPolicy", name: foci.Name{Bucket: c.req.Bucket}})
	return !slices.ContainsFunc(weakeningCalls, func(call string) bool {
		return !client.Policies.AllowsAll(r, iam.InBucket(iam.Action(call, false), c.req.Bucket))
	})
}

// weakening describes how an access weakens a bucket or a lock, or returns "".
func (q *access) weakening() string {
	if q.call == bypass {
		return "bypass a governance retention"
	}
	return q.weakens
}

// refuseWeakening returns the denial of an access that weakens a bucket, if no rule has decided that access. The denial
// names a limited statement of the bucket's policy that would have allowed the access. The policy may be nil.
func (q *access) refuseWeakening(r *iam.Request, policy *iam.Policy) error {
	q.why.source = ByGateway
	denial := s3err.AccessDenied.With("The write right is not enough to %s. That needs the admin right, or a policy from an administrator that allows %s.", q.weakening(), r.Action)
	ordinary := *r
	ordinary.Weakens = false
	if d, by := policy.Explain(&ordinary); d == iam.Allowed {
		return denial.With("%s Statement %d of the bucket policy does not count, because it comes from a user without that privilege. "+
			"An administrator can add a separate statement.", denial.Msg, by.Number)
	}
	return denial
}

// refuseEvasion fails if an allowed access would let a client without privilege evade a Deny of the bucket's policy.
// Such an access would be equivalent to removing the Deny.
func (c *Checker) refuseEvasion(q *access) error {
	passed := passedOn[q.call]
	switch {
	case passed == nil, q.implied, q.onNewObject, q.weakening() != "", c.IsAdmin():
		return nil
	case q.call == "PutBucketPolicy", q.call == "PutBucketLogging": // These operations delegate access without weakening the bucket.
	case slices.Contains(weakeningCalls, q.call), q.call == "DeletePublicAccessBlock":
		return nil // These operations delegate access only if they weaken the bucket, which their handlers check.
	}
	policy, err := c.catalog.Policy(c.req.Context(), q.name.Bucket)
	if err != nil || !policy.HasDeny() {
		return err
	}
	// The cluster applies lifecycle rules and writes logs regardless of the policy. In contrast, a Deny for all clients also
	// applies to the grantee of a policy or an ACL.
	byGrantee := q.call != "PutBucketLifecycleConfiguration" && q.call != "PutBucketLogging"
	r, targets := c.accessRequest(q), q.exposed(passed)
	i := slices.IndexFunc(targets, func(t iam.Target) bool {
		return policy.MayDeny(r, t, byGrantee && t.Action != r.Action) // A Deny of PutBucketPolicy itself does not apply to a client with the write right.
	})
	if i < 0 {
		return nil
	}
	evasion := *q
	evasion.weakens = "call " + q.call + ", which could evade the bucket policy's Deny of " + targets[i].Action
	_, err = c.catalog.Permit(c.req.Context(), c, q.name.Bucket, policy.Author.User, c.decideGrant(&evasion))
	if err != nil {
		q.why, q.err = evasion.why, evasion.err
	}
	return err
}
