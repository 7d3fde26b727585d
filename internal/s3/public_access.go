package s3

import (
	"bytes"
	"net/http"

	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

var publicAccessDocument = &document{kind: reserved.PublicAccessBlock, status: http.StatusOK, read: func(_ string, text []byte) (any, error) {
	return s3xml.ReadPublicAccessBlock(bytes.NewReader(text))
}}

// publicAccessBlock returns a bucket's public access block. By default it restricts nothing.
func (c *call) publicAccessBlock(bucket string) (iam.PublicAccessBlock, error) {
	v, err := c.setting(c.r.Context(), publicAccessDocument, bucket)
	block, _ := v.(iam.PublicAccessBlock)
	return block, err
}

// getPublicAccessBlock handles GetPublicAccessBlock. The response has all four settings, even if the
// stored document omits some.
func (c *call) getPublicAccessBlock() error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	text, err := c.read(c.r.Context(), publicAccessDocument, c.bucket)
	if err != nil {
		return err
	}
	if text == nil {
		return s3err.NoSuchPublicAccessBlock
	}
	block, err := s3xml.ReadPublicAccessBlock(bytes.NewReader(text))
	if err != nil {
		return s3err.Internal.Because(err) // The text was validated before it was stored.
	}
	return c.answer(http.StatusOK, &s3xml.PublicAccessBlock{PublicAccessBlock: block})
}

// checkPublicACL fails if the ACL is public and the bucket blocks public ACLs.
func (c *call) checkPublicACL(acl iam.ACL) error {
	if !acl.Public() {
		return nil
	}
	block, err := c.publicAccessBlock(c.bucket)
	if err == nil && block.BlockPublicAcls {
		return s3err.AccessDenied.With("The ACL is public, and the bucket's public access block sets BlockPublicAcls. Send a private ACL, or change that setting.")
	}
	return err
}

// putPolicy handles PutBucketPolicy.
func (c *call) putPolicy() error {
	return policyDocument.putChecked(c, func(parsed any) error {
		if !parsed.(*iam.Policy).Public() {
			return nil
		}
		block, err := c.publicAccessBlock(c.bucket)
		if err == nil && block.BlockPublicPolicy {
			return s3err.AccessDenied.With("The policy is public, and the bucket's public access block sets BlockPublicPolicy. Name the users in Principal, or change that setting.")
		}
		return err
	})
}
