package access

import (
	"context"

	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// Hints returns the prefixes and names that the client's policies and a bucket's policy mention. Authorize a request for a
// hint before showing the hint to the client.
func (a Authorizer) Hints(ctx context.Context, client *account.Client, bucket string) (h iam.Hints, err error) {
	policy, err := a.Catalog.Policy(ctx, bucket)
	if err != nil {
		return h, err
	}
	q := &Query{Operation: "ListObjects", Bucket: bucket}
	r := a.checker(ctx, client, q).accessRequest(q.accesses()[0])
	h.AddIdentity(client.KeyPolicies, r)
	h.AddIdentity(client.Policies, r)
	h.Add(policy, r)
	return h, nil
}
