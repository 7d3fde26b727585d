package buckets

import (
	"bytes"
	"net/http"
	"reflect"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/catalog"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// GetEncryption handles GetBucketEncryption.
func (h Settings) GetEncryption() error {
	rule, err := h.currentEncryption()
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
	if err != nil {
		return err
	}
	put := h.replaceEncryption
	if h.Req.Client.Restricted() {
		put = h.addEncryption
	}
	if err := put(rule, text); err != nil {
		return err
	}
	h.Req.W.WriteHeader(http.StatusOK)
	return nil
}

// replaceEncryption stores a rule, whose XML form is text.
func (h Settings) replaceEncryption(rule s3xml.EncryptionRule, text []byte) error {
	ctx, bucket := h.Req.Context(), h.Req.Bucket
	if rule.Default != nil {
		key, err := h.masterKey(rule.Default)
		if err != nil {
			return err
		}
		if err := h.Catalog.SetDefaultEncryption(ctx, bucket, h.Req.Op.Name, client.Encryption{Key: key}); err != nil {
			return err
		}
	}
	return h.Catalog.Store(ctx, bucket, catalog.Encryption, text)
}

// masterKey returns the name of the master key that a default selects. It fails if the key does not exist.
func (h Settings) masterKey(d *s3xml.DefaultEncryption) (string, error) {
	key := catalog.MasterKeyOf(d)
	return key, h.Catalog.RequireMasterKey(h.Req.Context(), key, d.SSEAlgorithm == s3xml.KMS)
}

var errChangesEncryption = access.RestrictedKeyError("change a bucket's encryption, except to add the first default")

// addEncryption is like [Settings.replaceEncryption] for a restricted key, which may only add the first default. Both
// writes are conditional, so they cannot undo a concurrent change by the bucket's owner.
func (h Settings) addEncryption(rule s3xml.EncryptionRule, text []byte) error {
	ctx, bucket := h.Req.Context(), h.Req.Bucket
	version, err := h.Catalog.Version(ctx, bucket, catalog.Encryption)
	if err != nil {
		return err
	}
	old, err := h.currentEncryption()
	switch {
	case err != nil:
		return err
	case rule.Default != nil && reflect.DeepEqual(rule, old): // The client repeats its request.
		return nil
	case rule.Default == nil, old.Default != nil, old.BlocksCustomerKeys() && !rule.BlocksCustomerKeys():
		return errChangesEncryption
	}
	key, err := h.masterKey(rule.Default)
	if err != nil {
		return err
	}
	added, err := h.Catalog.AddDefaultEncryption(ctx, bucket, h.Req.Op.Name, key)
	if err != nil {
		return err
	}
	if !added {
		return errChangesEncryption
	}
	err = h.Catalog.StoreIf(ctx, bucket, catalog.Encryption, text, version)
	if foci.KindOf(err) == foci.PreconditionFailed {
		return errChangesEncryption
	}
	return err
}

// currentEncryption returns the bucket's rule without using a cache.
func (h Settings) currentEncryption() (s3xml.EncryptionRule, error) {
	b, err := h.Catalog.StatBucket(h.Req.Context(), h.Req.Bucket)
	if err != nil {
		return s3xml.EncryptionRule{}, err
	}
	h.Catalog.Forget(h.Req.Bucket, catalog.Encryption)
	return h.Catalog.EncryptionRule(h.Req.Context(), h.Req.Bucket, b.Encryption)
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
