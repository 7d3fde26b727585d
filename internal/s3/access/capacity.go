package access

import (
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// MayReadCapacity reports whether the client may read the request's key through a grant of its own. The capacity of a
// bucket can describe the whole cluster, so a grant to the public, an ACL and a share link do not count.
func (c *Checker) MayReadCapacity() (bool, error) {
	if c.req.Client.Name == "" || c.req.Client.IsShareLink() {
		return false, nil
	}
	q := &access{right: rights.Read, call: "GetObject", name: c.req.Name(), object: new(objmeta.Attributes)}
	if err := c.decide(q); err != nil {
		return false, err
	}
	if q.why.source != ByBucketPolicy {
		return q.why.source == ByRights || q.why.source == ByIdentityPolicy, nil
	}
	policy, err := c.catalog.Policy(c.req.Context(), q.name.Bucket)
	if err != nil {
		return false, err
	}
	r := c.accessRequest(q)
	r.RestrictPublic = true
	decision, _ := policy.Explain(r)
	return decision == iam.Allowed, nil
}
