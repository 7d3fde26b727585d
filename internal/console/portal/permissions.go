package portal

import (
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/bucketadmin"
	"github.com/foci-store/foci/internal/s3/access"
)

// BucketPermissions implements [console.Visit]. The person's own client cannot read a bucket's settings, so the result
// uses the node's session, and the gateway's authorizer decides each operation.
func (v *visit) BucketPermissions(bucket string) bucketadmin.Permissions {
	return bucketadmin.NewPermissions(v.catalog, bucket, v.editor(v.r.Context(), bucket), func(ctx context.Context, operation string) error {
		err := v.decide(ctx, access.Query{Operation: operation, Bucket: bucket})
		if foci.KindOf(err) == foci.Denied && !access.Visible(v.Client(), bucket) {
			// The gateway's message would reveal that the bucket exists and has a policy.
			return foci.Errorf(foci.Denied, "you have no rights on a bucket of this name")
		}
		return err
	})
}

// S3Endpoint implements [console.Visit].
func (v *visit) S3Endpoint() string {
	u, _, err := v.linkEndpoint("")
	if err != nil {
		return ""
	}
	return u.String()
}
