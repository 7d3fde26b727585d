package buckets

import (
	"bytes"
	"net/http"
	"reflect"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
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

// PutEncryption handles PutBucketEncryption. If the rule specifies no default encryption, the bucket keeps its current
// default, because in S3 such a rule does not turn encryption off either.
func (h Settings) PutEncryption() error {
	text, err := h.receiveSetting()
	if err != nil {
		return err
	}
	rule, err := s3xml.ReadEncryption(bytes.NewReader(text))
	if err != nil {
		return err
	}
	if err := h.checkRestricted(rule); err != nil {
		return err
	}
	if err := h.replaceEncryption(rule, text); err != nil {
		return err
	}
	h.Req.W.WriteHeader(http.StatusOK)
	return nil
}

// replaceEncryption stores a rule. The text argument is the rule's XML form.
func (h Settings) replaceEncryption(rule s3xml.EncryptionRule, text []byte) error {
	ctx, bucket := h.Req.Context(), h.Req.Bucket
	edit := h.edit(catalog.Encryption, text)
	if err := h.Catalog.Check(ctx, edit); err != nil { // A refused rule must not change the default either.
		return err
	}
	if rule.Default != nil {
		key, err := h.masterKey(rule.Default)
		if err != nil {
			return err
		}
		if err := h.Catalog.SetDefaultEncryption(ctx, h.Editor, bucket, h.Req.Op.Name, client.Encryption{Key: key}); err != nil {
			return err
		}
	}
	return h.Catalog.Apply(ctx, edit)
}

// masterKey returns the name of the master key that a default selects. It fails if the key does not exist.
func (h Settings) masterKey(d *s3xml.DefaultEncryption) (string, error) {
	key := catalog.MasterKeyOf(d)
	return key, h.Catalog.RequireMasterKey(h.Req.Context(), key, d.SSEAlgorithm == s3xml.KMS)
}

// checkRestricted fails if the client is a restricted key. There are two exceptions: such a key may add the bucket's
// first default encryption, and it may repeat the bucket's current rule.
func (h Settings) checkRestricted(rule s3xml.EncryptionRule) error {
	if !h.Req.Client.Restricted() {
		return nil
	}
	old, err := h.currentEncryption()
	if err == nil && (rule.Default == nil || old.Default != nil && !reflect.DeepEqual(rule, old)) {
		return access.RestrictedKeyError("change a bucket's encryption, except to add the first default")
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
	if err == nil { // A refused request must not remove the default either.
		err = h.Catalog.Check(h.Req.Context(), h.edit(catalog.Encryption, nil))
	}
	if err == nil && !b.Encryption.IsZero() {
		err = h.Catalog.SetDefaultEncryption(h.Req.Context(), h.Editor, h.Req.Bucket, h.Req.Op.Name, client.Encryption{})
	}
	if err != nil {
		return err
	}
	return h.deleteSetting(catalog.Encryption)
}
