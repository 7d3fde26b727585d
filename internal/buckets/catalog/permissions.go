package catalog

import (
	"bytes"
	"context"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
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

// storedACL is the parsed ACL of a bucket.
type storedACL struct {
	grants iam.ACL
	// inherited is the ACL of each object that has none of its own. It is empty unless the bucket's ACL was stored without
	// [aclDialect].
	inherited iam.ACL
}

// aclDialect marks the ACL of a bucket whose READ grants allow only listing, as in AWS. Releases before 0.10.0 stored no
// dialect, and let those grants cover the objects too. Such an ACL keeps its meaning, because websites depend on it.
const aclDialect = "2"

func parseACL(_ string, text []byte, meta string) (any, error) {
	grants, err := s3xml.ReadACL(bytes.NewReader(text))
	if meta == aclDialect {
		return storedACL{grants: grants}, err
	}
	return storedACL{grants, grants.Inherited()}, err
}

func (c *Catalog) storedACL(ctx context.Context, bucket string) (storedACL, error) {
	v, err := c.Setting(ctx, bucket, ACL)
	acl, _ := v.(storedACL)
	return acl, err
}

// StoredACL returns all grants of the bucket's ACL, including those that other settings disable.
func (c *Catalog) StoredACL(ctx context.Context, bucket string) (iam.ACL, error) {
	acl, err := c.storedACL(ctx, bucket)
	return acl.grants, err
}

// BucketACL returns the grants of the bucket's ACL that are in force.
func (c *Catalog) BucketACL(ctx context.Context, bucket string) (iam.ACL, error) {
	acl, err := c.StoredACL(ctx, bucket)
	if err != nil {
		return nil, err
	}
	return c.inForce(ctx, bucket, acl)
}

// InheritedACL returns the grants that are in force for the objects without an ACL of their own; see [aclDialect].
func (c *Catalog) InheritedACL(ctx context.Context, bucket string) (iam.ACL, error) {
	acl, err := c.storedACL(ctx, bucket)
	if err != nil {
		return nil, err
	}
	return c.inForce(ctx, bucket, acl.inherited)
}

// WithOldACLs returns the buckets for which [Catalog.InheritedACL] may return grants.
func (c *Catalog) WithOldACLs(ctx context.Context) (buckets []string, err error) {
	for item, err := range c.session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.ACL, Meta: true}) {
		if err != nil {
			return nil, err
		}
		if string(item.Meta) != aclDialect {
			buckets = append(buckets, strings.TrimPrefix(item.Key, reserved.ACL))
		}
	}
	return buckets, nil
}

// ObjectACL returns the ACL that is in force for an object.
func (c *Catalog) ObjectACL(ctx context.Context, bucket string, a *objmeta.Attributes) (iam.ACL, error) {
	if a.ACL == "" {
		return c.InheritedACL(ctx, bucket)
	}
	return c.inForce(ctx, bucket, iam.DecodeACL(a.ACL))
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

// CheckPublicACL fails if an ACL would add public access in a bucket that blocks public ACLs, or in which the editor may not
// publish. The argument old is the ACL that it replaces, and is nil for a new object.
func (c *Catalog) CheckPublicACL(ctx context.Context, e Editor, operation, bucket string, acl, old iam.ACL) error {
	if !acl.AddsPublicTo(old) {
		return nil
	}
	block, err := c.PublicAccessBlock(ctx, bucket)
	if err == nil && block.BlockPublicAcls {
		return s3err.AccessDenied.With("The ACL is public, and the bucket's public access block sets BlockPublicAcls. Send a private ACL, or change that setting.")
	}
	if err != nil {
		return err
	}
	return c.MayPublish(ctx, e, bucket, operation)
}

// StoreACL stores a bucket's ACL.
func (c *Catalog) StoreACL(ctx context.Context, bucket string, acl iam.ACL) error {
	return c.StoreXML(ctx, bucket, ACL, s3xml.NewACL(s3xml.ClusterOwner, iam.WithoutOwner(acl)))
}
