package buckets

import (
	"bytes"
	"net/http"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/catalog"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// GetEncryption handles GetBucketEncryption.
func (h Settings) GetEncryption() error {
	b, err := h.Catalog.StatBucket(h.Req.Context(), h.Req.Bucket)
	if err != nil {
		return err
	}
	h.Catalog.Forget(h.Req.Bucket, catalog.Encryption)
	rule, err := h.Catalog.EncryptionRule(h.Req.Context(), h.Req.Bucket, b.Encryption)
	switch {
	case err != nil:
		return err
	case rule.Default == nil && rule.Blocked == nil && !rule.BucketKeyEnabled:
		return s3err.NoSuchEncryption
	}
	return h.Req.SendXML(http.StatusOK, &s3xml.Encryption{Rule: rule})
}

// PutEncryption handles PutBucketEncryption. A rule without a default keeps the bucket's default,
// because in S3 such a rule does not turn encryption off either.
func (h Settings) PutEncryption() error {
	text, err := h.receiveSetting()
	if err != nil {
		return err
	}
	rule, err := s3xml.ReadEncryption(bytes.NewReader(text))
	if err == nil && h.Req.Client.Restricted() {
		err = h.requireFirstDefault(rule)
	}
	if err == nil && rule.Default != nil {
		key := catalog.MasterKeyOf(rule.Default)
		if err = h.Catalog.RequireMasterKey(h.Req.Context(), key, rule.Default.SSEAlgorithm == s3xml.KMS); err == nil {
			err = h.Catalog.SetDefaultEncryption(h.Req.Context(), h.Req.Bucket, h.Req.Op.Name, client.Encryption{Key: key})
		}
	}
	if err == nil {
		err = h.Catalog.Store(h.Req.Context(), h.Req.Bucket, catalog.Encryption, text)
	}
	if err != nil {
		return err
	}
	h.Req.W.WriteHeader(http.StatusOK)
	return nil
}

// requireFirstDefault fails unless a rule only adds a default encryption to a bucket that has none. A restricted key
// can succeed only once, so it cannot repeat its request until the request overwrites a concurrent change.
func (h Settings) requireFirstDefault(rule s3xml.EncryptionRule) error {
	b, err := h.Catalog.StatBucket(h.Req.Context(), h.Req.Bucket)
	if err != nil {
		return err
	}
	h.Catalog.Forget(h.Req.Bucket, catalog.Encryption)
	old, err := h.Catalog.EncryptionRule(h.Req.Context(), h.Req.Bucket, b.Encryption)
	if err != nil {
		return err
	}
	if rule.Default == nil || old.Default != nil || old.BlocksCustomerKeys() && !rule.BlocksCustomerKeys() {
		return access.RestrictedKeyError("change a bucket's encryption, except to add the first default")
	}
	return nil
}

// DeleteEncryption handles DeleteBucketEncryption. Existing objects stay encrypted.
func (h Settings) DeleteEncryption() error {
	b, err := h.Catalog.StatBucket(h.Req.Context(), h.Req.Bucket)
	if err == nil && !b.Encryption.IsZero() {
		err = h.Catalog.SetDefaultEncryption(h.Req.Context(), h.Req.Bucket, h.Req.Op.Name, client.Encryption{})
	}
	if err != nil {
		return err
	}
	return h.deleteSetting(catalog.Encryption)
}
