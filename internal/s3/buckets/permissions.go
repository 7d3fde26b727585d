package buckets

import (
	"bytes"
	"net/http"

	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// PutPolicy handles PutBucketPolicy.
func (h Settings) PutPolicy() error {
	return h.putSetting(catalog.Policy, func(parsed any) error {
		return h.Catalog.CheckPublicPolicy(h.Req.Context(), h.Req.Bucket, parsed.(*iam.Policy))
	})
}

// GetPolicyStatus handles GetBucketPolicyStatus.
func (h Settings) GetPolicyStatus() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	policy, err := h.Catalog.Policy(h.Req.Context(), h.Req.Bucket)
	if err != nil {
		return err
	}
	if policy == nil {
		return s3err.NoSuchPolicy
	}
	return h.Req.SendXML(http.StatusOK, &s3xml.PolicyStatus{IsPublic: policy.Public()})
}

// GetPublicAccessBlock handles GetPublicAccessBlock. The response has all four settings, even if the
// stored document omits some.
func (h Settings) GetPublicAccessBlock() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	text, err := h.Catalog.Read(h.Req.Context(), h.Req.Bucket, catalog.PublicAccessBlock)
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
	return h.Req.SendXML(http.StatusOK, &s3xml.PublicAccessBlock{PublicAccessBlock: block})
}

// GetACL handles GetBucketAcl.
func (h Settings) GetACL() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	acl, err := h.Catalog.BucketACL(h.Req.Context(), h.Req.Bucket)
	if err != nil {
		return err
	}
	return h.Req.SendXML(http.StatusOK, s3xml.NewACL(s3xml.ClusterOwner, acl))
}

// PutACL handles PutBucketAcl.
func (h Settings) PutACL() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	if err := h.Catalog.RequireBucketACL(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	acl, err := h.Req.ReceiveACL(iam.Canned)
	if err != nil {
		return err
	}
	h.Catalog.Forget(h.Req.Bucket, catalog.ACL)                  // Another gateway may just have removed a public grant.
	old, _ := h.Catalog.StoredACL(h.Req.Context(), h.Req.Bucket) // An unreadable ACL counts as private, and can be replaced.
	err = h.Catalog.CheckPublicACL(h.Req.Context(), h.Editor, h.Req.Op.Name, h.Req.Bucket, acl, old)
	if err == nil {
		err = h.Catalog.StoreACL(h.Req.Context(), h.Req.Bucket, acl)
	}
	if err != nil {
		return err
	}
	h.Req.W.WriteHeader(http.StatusOK)
	return nil
}

// GetOwnership handles GetBucketOwnershipControls.
func (h Settings) GetOwnership() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	owns, err := h.Catalog.Ownership(h.Req.Context(), h.Req.Bucket)
	if err != nil {
		return err
	}
	if owns == "" {
		return s3err.NoSuchOwnership
	}
	out := new(s3xml.Ownership)
	out.Rule.ObjectOwnership = owns
	return h.Req.SendXML(http.StatusOK, out)
}

// PutOwnership handles PutBucketOwnershipControls.
func (h Settings) PutOwnership() error { return h.putSetting(catalog.Ownership, h.checkOwnership) }

// checkOwnership refuses to disable ACLs while the bucket's ACL grants access to others, because
// those users would lose their access without notice.
func (h Settings) checkOwnership(parsed any) error {
	if parsed != s3xml.Enforced {
		return h.checkEnablingACLs()
	}
	h.Catalog.ForgetBucket(h.Req.Bucket) // Another gateway may just have changed the ACL.
	if owns, err := h.Catalog.Ownership(h.Req.Context(), h.Req.Bucket); err != nil || owns == s3xml.Enforced {
		return err
	}
	acl, err := h.Catalog.StoredACL(h.Req.Context(), h.Req.Bucket)
	if len(acl) > 0 {
		return s3err.ACLWithOwnership
	}
	return err
}

// checkEnablingACLs treats the return of disabled ACLs as publishing, because objects keep their public ACLs meanwhile. A bucket
// without the setting has never had ACLs.
func (h Settings) checkEnablingACLs() error {
	h.Catalog.Forget(h.Req.Bucket, catalog.Ownership)
	if owns, err := h.Catalog.Setting(h.Req.Context(), h.Req.Bucket, catalog.Ownership); err != nil || owns != s3xml.Enforced {
		return err
	}
	return h.Catalog.MayPublish(h.Req.Context(), h.Editor, h.Req.Bucket, h.Req.Op.Name)
}

// DeleteOwnership handles DeleteBucketOwnershipControls, after which a bucket may have an ACL.
func (h Settings) DeleteOwnership() error {
	if err := h.Catalog.RequireBucket(h.Req.Context(), h.Req.Bucket); err != nil {
		return err
	}
	if err := h.checkEnablingACLs(); err != nil {
		return err
	}
	if err := h.Catalog.Store(h.Req.Context(), h.Req.Bucket, catalog.Ownership, nil); err != nil {
		return err
	}
	h.Req.W.WriteHeader(http.StatusNoContent)
	return nil
}
