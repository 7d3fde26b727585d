package catalog

import (
	"cmp"
	"context"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// Publishing is an administrator's choice of who may make a bucket's data public. Without that choice, the metadata of the
// bucket's marker decides. The choice is a separate record, because other records refer to the marker's version.
var Publishing = &Document{Prefix: reserved.Publishing, Parse: func(_ string, text []byte) (any, error) {
	if who := string(text); who == reserved.AdminsPublish || who == reserved.WritersPublish {
		return who, nil
	}
	return nil, foci.Errorf(foci.Invalid, "unknown publishers %.40q: want %s or %s", text, reserved.AdminsPublish, reserved.WritersPublish)
}}

// Publishers returns [reserved.AdminsPublish] or [reserved.WritersPublish]. The result may be a second old.
func (c *Catalog) Publishers(ctx context.Context, bucket string) (string, error) {
	who, err := c.settings.Find(ctx, Publishing.Prefix+bucket, c.now(), func(ctx context.Context) (any, error) {
		if text, err := c.withWitnesses().Read(ctx, bucket, Publishing); err != nil || text != nil {
			return string(text), err
		}
		marker, err := c.withWitnesses().session.Stat(ctx, bucketRecord(bucket))
		if foci.KindOf(err) == foci.NotFound || err == nil && string(marker.Meta) != reserved.AdminsPublish {
			return reserved.WritersPublish, nil
		}
		return reserved.AdminsPublish, err
	})
	if who == reserved.WritersPublish {
		return reserved.WritersPublish, err
	}
	return reserved.AdminsPublish, err
}

// MayPublish fails with AccessDenied unless an editor may use an operation to add public access to a bucket. The
// caller has authorized the operation, so a grantee has been given that very operation.
func (c *Catalog) MayPublish(ctx context.Context, e Editor, bucket, operation string) error {
	if e.IsAdmin() || e.IsGrantee() {
		return nil
	}
	if who, err := c.Publishers(ctx, bucket); err != nil || who == reserved.WritersPublish {
		return err
	}
	if e.User() == "" { // Only a publisher can have added the public grant that an anonymous client uses.
		policy, errPolicy := c.Policy(ctx, bucket)
		acl, errACL := c.BucketACL(ctx, bucket)
		if err := cmp.Or(errPolicy, errACL); err != nil || acl.Public() || policy != nil && policy.Public() {
			return err
		}
	}
	err := e.MayWeaken(operation, "make data public in a bucket that an administrator has created")
	if denial := s3err.Of(err); err != nil && denial.Code == s3err.AccessDenied.Code {
		return denial.With("%s An administrator can also set the bucket's publishers to writers.", denial.Msg)
	}
	return err
}

// PublicBuckets returns the buckets whose policy or ACL gives everybody some access. It ignores the ACLs of single objects.
func (c *Catalog) PublicBuckets(ctx context.Context) (map[string]bool, error) {
	public := map[string]bool{}
	for _, d := range []*Document{Policy, ACL} {
		for item, err := range c.session.List(ctx, reserved.Bucket, client.ListOptions{Prefix: d.Prefix}) {
			if err != nil {
				return public, err
			}
			bucket := strings.TrimPrefix(item.Key, d.Prefix)
			policy, errPolicy := c.Policy(ctx, bucket)
			block, errBlock := c.PublicAccessBlock(ctx, bucket)
			acl, errACL := c.BucketACL(ctx, bucket)
			if err := cmp.Or(errPolicy, errBlock, errACL); err != nil {
				return public, err
			}
			public[bucket] = acl.Public() || policy != nil && policy.Public() && !block.RestrictPublicBuckets
		}
	}
	return public, nil
}
