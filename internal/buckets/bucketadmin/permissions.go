package bucketadmin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// AuthorizeFunc fails with Denied unless a caller may perform an S3 operation on a bucket.
type AuthorizeFunc func(ctx context.Context, operation string) error

// Permissions reads and changes the policy and the public access block of one bucket for one caller. Each method
// authorizes the S3 operation that it corresponds to, and applies that operation's checks. It fails with NotFound if
// the bucket does not exist.
//
// A change takes the version that the caller has read, and fails with PreconditionFailed if the setting has another
// version. The zero version stands for a missing setting. A nil version replaces the setting unconditionally, as S3
// does.
type Permissions struct {
	catalog   *catalog.Catalog
	bucket    string
	editor    catalog.Editor
	authorize AuthorizeFunc
}

// NewPermissions returns the permissions of a bucket. The catalog must use the session of a node or an administrator.
func NewPermissions(c *catalog.Catalog, bucket string, e catalog.Editor, authorize AuthorizeFunc) Permissions {
	return Permissions{c, bucket, e, authorize}
}

// Check fails unless the caller may perform an operation, and the bucket exists. A denial takes precedence, so
// that the error does not reveal whether the bucket exists.
func (p Permissions) Check(ctx context.Context, operation string) error {
	if err := foci.ValidateBucket(p.bucket); err != nil {
		return err
	}
	if rights.IsReserved(p.bucket) {
		return foci.Errorf(foci.Invalid, "bucket %s is reserved for the cluster's own use", p.bucket)
	}
	if err := p.authorize(ctx, operation); err != nil {
		return err
	}
	return p.translate(p.catalog.RequireBucket(ctx, p.bucket))
}

func (p Permissions) translate(err error) error { return Translate(p.bucket, err) }

// Translate converts the catalog's refusals, which are S3 errors.
func Translate(bucket string, err error) error {
	switch {
	case errors.Is(err, s3err.NoSuchBucket):
		return foci.Errorf(foci.NotFound, "bucket %s does not exist", bucket)
	case errors.Is(err, s3err.AccessDenied):
		return foci.Errorf(foci.Denied, "%s", s3err.Of(err).Msg)
	}
	return err
}

// read returns a setting, which is nil if it is missing. It reads the version first, so the version is never newer
// than the text.
func (p Permissions) read(ctx context.Context, operation string, d *catalog.Document) ([]byte, foci.Version, error) {
	if err := p.Check(ctx, operation); err != nil {
		return nil, foci.Version{}, err
	}
	version, err := p.catalog.Version(ctx, p.bucket, d)
	if err != nil {
		return nil, version, err
	}
	text, err := p.catalog.Read(ctx, p.bucket, d)
	return text, version, err
}

// apply stores a setting, or removes the setting if text is nil.
func (p Permissions) apply(ctx context.Context, operation string, d *catalog.Document, text []byte, was *foci.Version) error {
	return p.translate(p.catalog.Apply(ctx, catalog.Edit{By: p.editor, Operation: operation, Bucket: p.bucket, Document: d, Text: text, Was: was}))
}

// Policy corresponds to GetBucketPolicy. The text is empty if the bucket has no policy.
func (p Permissions) Policy(ctx context.Context) (string, foci.Version, error) {
	text, version, err := p.read(ctx, "GetBucketPolicy", catalog.Policy)
	return string(text), version, err
}

// SetPolicy corresponds to PutBucketPolicy. An error in the text has the kind Invalid, and wraps an [iam.Problem].
func (p Permissions) SetPolicy(ctx context.Context, text []byte, was *foci.Version) error {
	if err := p.Check(ctx, "PutBucketPolicy"); err != nil {
		return err
	}
	policy, err := iam.CheckBucketPolicy(p.bucket, text)
	if err != nil {
		return foci.Errorf(foci.Invalid, "%w", err)
	}
	p.catalog.Forget(p.bucket, catalog.PublicAccessBlock)
	if err := p.catalog.CheckPublicPolicy(ctx, p.bucket, policy); err != nil {
		return p.translate(err)
	}
	return p.apply(ctx, "PutBucketPolicy", catalog.Policy, catalog.Policy.Trim(text), was)
}

// RemovePolicy corresponds to DeleteBucketPolicy.
func (p Permissions) RemovePolicy(ctx context.Context, was *foci.Version) error {
	if err := p.Check(ctx, "DeleteBucketPolicy"); err != nil {
		return err
	}
	return p.apply(ctx, "DeleteBucketPolicy", catalog.Policy, nil, was)
}

// HasPublicPolicy corresponds to GetBucketPolicyStatus. It ignores the public access block.
func (p Permissions) HasPublicPolicy(ctx context.Context) (bool, error) {
	if err := p.Check(ctx, "GetBucketPolicyStatus"); err != nil {
		return false, err
	}
	p.catalog.Forget(p.bucket, catalog.Policy)
	policy, err := p.catalog.Policy(ctx, p.bucket)
	return policy != nil && policy.Public(), err
}

// HasPublicACL corresponds to GetBucketAcl. It reports whether a grant to everybody is in force.
func (p Permissions) HasPublicACL(ctx context.Context) (bool, error) {
	if err := p.Check(ctx, "GetBucketAcl"); err != nil {
		return false, err
	}
	p.catalog.ForgetBucket(p.bucket)
	acl, err := p.catalog.BucketACL(ctx, p.bucket)
	return acl.Public(), err
}

// PublicAccessBlock corresponds to GetPublicAccessBlock. A missing setting blocks nothing.
func (p Permissions) PublicAccessBlock(ctx context.Context) (iam.PublicAccessBlock, foci.Version, error) {
	text, version, err := p.read(ctx, "GetPublicAccessBlock", catalog.PublicAccessBlock)
	if err != nil || text == nil {
		return iam.PublicAccessBlock{}, version, err
	}
	block, err := s3xml.ReadPublicAccessBlock(bytes.NewReader(text))
	return block, version, err
}

// SetPublicAccessBlock corresponds to PutPublicAccessBlock.
func (p Permissions) SetPublicAccessBlock(ctx context.Context, block iam.PublicAccessBlock, was *foci.Version) error {
	if err := p.Check(ctx, "PutPublicAccessBlock"); err != nil {
		return err
	}
	text, err := xml.Marshal(&s3xml.PublicAccessBlock{PublicAccessBlock: block})
	if err != nil {
		return err
	}
	return p.apply(ctx, "PutPublicAccessBlock", catalog.PublicAccessBlock, text, was)
}

// Publishers returns who may make the bucket's data public. Only administrators may call it.
func (p Permissions) Publishers(ctx context.Context) (string, error) {
	if err := p.requireAdmin(ctx); err != nil {
		return "", err
	}
	p.catalog.Forget(p.bucket, catalog.Publishing)
	return p.catalog.Publishers(ctx, p.bucket)
}

// SetPublishers changes the result of [Permissions.Publishers]. Only administrators may call it.
func (p Permissions) SetPublishers(ctx context.Context, who string) error {
	_, invalid := catalog.Publishing.Parse(p.bucket, []byte(who))
	if err := cmp.Or(p.requireAdmin(ctx), invalid); err != nil {
		return err
	}
	return p.apply(ctx, "PutPublicAccessBlock", catalog.Publishing, []byte(who), nil)
}

func (p Permissions) requireAdmin(ctx context.Context) error {
	if !p.editor.IsAdmin() {
		return foci.Errorf(foci.Denied, "reading and changing a bucket's publishers needs the admin right")
	}
	return p.Check(ctx, "PutPublicAccessBlock")
}
