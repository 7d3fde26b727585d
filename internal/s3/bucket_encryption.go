package s3

import (
	"bytes"
	"cmp"
	"net/http"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// encryptionDocument holds the rule of the last PutBucketEncryption. The layout alone determines the
// default key, which the foci command can change too. The document adds what only S3 clients see.
var encryptionDocument = &document{kind: reserved.Encryption, read: func(_ string, text []byte) (any, error) {
	return s3xml.ReadEncryption(bytes.NewReader(text))
}}

// defaultEncryption returns the bucket's default according to the newest layout that the gateway has seen.
func (c *call) defaultEncryption() client.Encryption {
	return c.s.Client().Bucket(c.bucket).Encryption
}

// cachedEncryptionRule returns the bucket's rule, given its default. The rule may be a second old.
func (c *call) cachedEncryptionRule(fallback client.Encryption) (s3xml.EncryptionRule, error) {
	v, err := c.setting(c.r.Context(), encryptionDocument, c.bucket)
	stored, _ := v.(s3xml.EncryptionRule)
	return ruleFor(fallback.Key, stored), err
}

// ruleFor returns a stored rule with a default that describes the given master key, or none if key is "".
func ruleFor(key string, rule s3xml.EncryptionRule) s3xml.EncryptionRule {
	switch {
	case key == "":
		rule.Default = nil
	case rule.Default != nil && masterKeyOf(rule.Default) == key:
	case key == client.DefaultKey:
		rule.Default = &s3xml.DefaultEncryption{SSEAlgorithm: s3xml.AES256}
	default:
		rule.Default = &s3xml.DefaultEncryption{SSEAlgorithm: s3xml.KMS, KMSMasterKeyID: key}
	}
	return rule
}

func masterKeyOf(d *s3xml.DefaultEncryption) string {
	return cmp.Or(iam.MasterKeyName(d.KMSMasterKeyID), client.DefaultKey)
}

// getBucketEncryption handles GetBucketEncryption.
func (c *call) getBucketEncryption() error {
	b, err := c.s.StatBucket(c.r.Context(), c.bucket)
	if foci.KindOf(err) == foci.NotFound {
		return s3err.NoSuchBucket.Because(err)
	}
	if err != nil {
		return err
	}
	c.settings.Forget(encryptionDocument.kind + c.bucket)
	rule, err := c.cachedEncryptionRule(b.Encryption)
	switch {
	case err != nil:
		return err
	case rule.Default == nil && rule.Blocked == nil && !rule.BucketKeyEnabled:
		return s3err.NoSuchEncryption
	}
	return c.answer(http.StatusOK, &s3xml.Encryption{Rule: rule})
}

// putBucketEncryption handles PutBucketEncryption. A rule without a default keeps the bucket's default,
// because in S3 such a rule does not turn encryption off either.
func (c *call) putBucketEncryption() error {
	text, err := c.receiveSetting()
	if err != nil {
		return err
	}
	rule, err := s3xml.ReadEncryption(bytes.NewReader(text))
	if err == nil && rule.Default != nil {
		key := masterKeyOf(rule.Default)
		if err = c.requireMasterKey(key, rule.Default.SSEAlgorithm == s3xml.KMS); err == nil {
			err = c.setDefaultEncryption(client.Encryption{Key: key})
		}
	}
	if err == nil {
		err = c.keep(encryptionDocument, text)
	}
	if err != nil {
		return err
	}
	c.w.WriteHeader(http.StatusOK)
	return nil
}

// deleteBucketEncryption handles DeleteBucketEncryption. Existing objects stay encrypted.
func (c *call) deleteBucketEncryption() error {
	b, err := c.s.StatBucket(c.r.Context(), c.bucket)
	switch {
	case foci.KindOf(err) == foci.NotFound:
		return s3err.NoSuchBucket.Because(err)
	case err == nil && !b.Encryption.IsZero():
		err = c.setDefaultEncryption(client.Encryption{})
	}
	if err != nil {
		return err
	}
	return encryptionDocument.delete(c)
}

// setDefaultEncryption changes the default in the layout, which needs a majority of the keepers.
func (c *call) setDefaultEncryption(e client.Encryption) error {
	err := c.s.Client().SetBucket(c.r.Context(), c.bucket, client.BucketSettings{Encryption: &e, Why: "S3 " + c.op.Name + " " + c.bucket})
	switch {
	case err == nil:
		return nil
	case foci.KindOf(err) == foci.NotFound:
		return s3err.NoSuchBucket.Because(err)
	case s3err.IsFull(err):
		return err
	case s3err.Of(err).Status >= http.StatusInternalServerError: // The message names the node that is down or too old.
		return s3err.ServiceUnavailable.With("%s", err.Error())
	}
	return err
}
