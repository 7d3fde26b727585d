package catalog

import (
	"context"

	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// Policy returns a bucket's policy, or nil if it has none.
func (c *Catalog) Policy(ctx context.Context, bucket string) (*iam.Policy, error) {
	v, err := c.Setting(ctx, bucket, Policy)
	policy, _ := v.(*iam.Policy)
	return policy, err
}

// PublicAccessBlock returns a bucket's public access block. By default it restricts nothing.
func (c *Catalog) PublicAccessBlock(ctx context.Context, bucket string) (iam.PublicAccessBlock, error) {
	v, err := c.Setting(ctx, bucket, PublicAccessBlock)
	block, _ := v.(iam.PublicAccessBlock)
	return block, err
}

// Ownership returns a bucket's object ownership setting. The default, s3xml.Enforced, disables
// ACLs.
func (c *Catalog) Ownership(ctx context.Context, bucket string) (string, error) {
	v, err := c.Setting(ctx, bucket, Ownership)
	if v == nil {
		return s3xml.Enforced, err
	}
	return v.(string), err
}

// BucketACL returns the grants of the bucket's ACL that are in force.
func (c *Catalog) BucketACL(ctx context.Context, bucket string) (iam.ACL, error) {
	v, err := c.Setting(ctx, bucket, ACL)
	if err != nil {
		return nil, err
	}
	acl, _ := v.(iam.ACL)
	return c.inForce(ctx, bucket, acl)
}

// ObjectACL returns the ACL that is in force for an object: its own ACL, or else the ACL that it inherits from the
// bucket.
func (c *Catalog) ObjectACL(ctx context.Context, bucket string, a *objmeta.Attributes) (iam.ACL, error) {
	if a.ACL != "" {
		return c.inForce(ctx, bucket, iam.DecodeACL(a.ACL))
	}
	acl, err := c.BucketACL(ctx, bucket)
	return acl.Inherited(), err
}

// inForce returns the grants of an ACL that the bucket's settings do not disable.
func (c *Catalog) inForce(ctx context.Context, bucket string, acl iam.ACL) (iam.ACL, error) {
	if len(acl) == 0 {
		return nil, nil
	}
	if owns, err := c.Ownership(ctx, bucket); err != nil || owns == s3xml.Enforced {
		return nil, err
	}
	if block, err := c.PublicAccessBlock(ctx, bucket); err != nil || block.IgnorePublicAcls {
		return acl.WithoutPublic(), err
	}
	return acl, nil
}

const aclRemedy = "The bucket's object ownership is BucketOwnerEnforced. Send no ACL and grant access with a bucket policy, " +
	"or set the ownership to BucketOwnerPreferred with aws s3api put-bucket-ownership-controls."

// RequireObjectACLs fails if the bucket's ownership setting disables ACLs. The remedy is a part of the message, because
// applications log nothing else when an upload fails.
func (c *Catalog) RequireObjectACLs(ctx context.Context, bucket string) error {
	return c.requireACLs(ctx, bucket, s3err.ACLNotSupported.With("%s %s", s3err.ACLNotSupported.Msg, aclRemedy))
}

// RequireBucketACL is like [Catalog.RequireObjectACLs] for the bucket's own ACL. Its error keeps AWS's message, because
// the versitygw test suite compares that message. The remedy is in a separate element.
func (c *Catalog) RequireBucketACL(ctx context.Context, bucket string) error {
	return c.requireACLs(ctx, bucket, s3err.ACLNotSupported.About("Reason", aclRemedy))
}

func (c *Catalog) requireACLs(ctx context.Context, bucket string, refusal error) error {
	owns, err := c.Ownership(ctx, bucket)
	if err == nil && owns == s3xml.Enforced {
		return refusal
	}
	return err
}

// CheckPublicACL fails if the ACL is public and the bucket blocks public ACLs.
func (c *Catalog) CheckPublicACL(ctx context.Context, bucket string, acl iam.ACL) error {
	if !acl.Public() {
		return nil
	}
	block, err := c.PublicAccessBlock(ctx, bucket)
	if err == nil && block.BlockPublicAcls {
		return s3err.AccessDenied.With("The ACL is public, and the bucket's public access block sets BlockPublicAcls. Send a private ACL, or change that setting.")
	}
	return err
}

// CheckPublicPolicy fails if the policy is public and the bucket blocks public policies.
func (c *Catalog) CheckPublicPolicy(ctx context.Context, bucket string, policy *iam.Policy) error {
	if !policy.Public() {
		return nil
	}
	block, err := c.PublicAccessBlock(ctx, bucket)
	if err == nil && block.BlockPublicPolicy {
		return s3err.AccessDenied.With("The policy is public, and the bucket's public access block sets BlockPublicPolicy. Name the users in Principal, or change that setting.")
	}
	return err
}

// StoreACL stores a bucket's ACL.
func (c *Catalog) StoreACL(ctx context.Context, bucket string, acl iam.ACL) error {
	return c.StoreXML(ctx, bucket, ACL, ACLSetting(acl))
}

// ACLSetting converts a bucket's ACL to the form that the catalog stores as XML.
func ACLSetting(acl iam.ACL) *s3xml.ACL {
	return s3xml.NewACL(s3xml.ClusterOwner, iam.WithoutOwner(acl))
}
