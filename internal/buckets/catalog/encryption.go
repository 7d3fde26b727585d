package catalog

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// DefaultEncryption returns the bucket's default according to the newest layout that the gateway has seen.
func (c *Catalog) DefaultEncryption(bucket string) client.Encryption {
	return c.session.Client().Bucket(bucket).Encryption
}

// StoredEncryption is [client.Session.StoredEncryption] with a cache, because clients read a large object in many ranges.
// It returns the zero value if the encryption cannot be verified, so that a response header does not fail a read.
func (c *Catalog) StoredEncryption(ctx context.Context, info *client.Info) client.Encryption {
	if info.Encryption.Key == "" {
		return info.Encryption
	}
	key := info.Version.String() + info.Name.String()
	e, _ := c.verified.Find(ctx, key, c.now(), func(ctx context.Context) (client.Encryption, error) {
		return c.session.StoredEncryption(ctx, info)
	})
	return e
}

// EncryptionRule returns the bucket's rule, given its default. The rule may be a second old.
func (c *Catalog) EncryptionRule(ctx context.Context, bucket string, fallback client.Encryption) (s3xml.EncryptionRule, error) {
	v, err := c.Setting(ctx, bucket, Encryption)
	stored, _ := v.(s3xml.EncryptionRule)
	return ruleFor(fallback.Key, stored), err
}

// ruleFor returns a stored rule with its default encryption set to the given master key. If the key is "", the result
// has no default encryption.
func ruleFor(key string, rule s3xml.EncryptionRule) s3xml.EncryptionRule {
	switch {
	case key == "":
		rule.Default = nil
	case rule.Default != nil && MasterKeyOf(rule.Default) == key:
	case key == client.DefaultKey:
		rule.Default = &s3xml.DefaultEncryption{SSEAlgorithm: s3xml.AES256}
	default:
		rule.Default = &s3xml.DefaultEncryption{SSEAlgorithm: s3xml.KMS, KMSMasterKeyID: key}
	}
	return rule
}

// MasterKeyOf returns the name of the master key that a default encryption selects.
func MasterKeyOf(d *s3xml.DefaultEncryption) string {
	return cmp.Or(iam.MasterKeyName(d.KMSMasterKeyID), client.DefaultKey)
}

// SetDefaultEncryption changes the default in the layout, which needs a majority of the keepers.
func (c *Catalog) SetDefaultEncryption(ctx context.Context, by Editor, bucket, operation string, e client.Encryption) error {
	s := client.BucketSettings{Encryption: &e, InheritEncryption: true, Why: "S3 " + operation + " " + bucket}
	o, err := c.CheckSettings(ctx, by, bucket, s)
	if err != nil {
		return err
	}
	return layoutFault(peer.With(c.session.Client(), o).SetBucket(ctx, bucket, s))
}

// layoutFault converts the error of a change of a bucket's settings in the layout.
func layoutFault(err error) error {
	switch {
	case err == nil:
		return nil
	case foci.KindOf(err) == foci.NotFound:
		return s3err.NoSuchBucket.Because(err)
	case s3err.IsFull(err):
		return err
	case s3err.Of(err).Status >= http.StatusInternalServerError: // The message names the node that is down.
		return s3err.ServiceUnavailable.With("%s", err.Error())
	}
	return err
}

// RequireMasterKey fails unless a master key with the given name is configured. It caches the names that it
// has found. A stale entry is harmless, because the replicas refuse a write whose key is missing.
func (c *Catalog) RequireMasterKey(ctx context.Context, name string, kms bool) error {
	if _, known := c.masterKeys.Load(name); known {
		return nil
	}
	names, err := c.settings.Find(ctx, "master-keys", c.now(), func(ctx context.Context) (any, error) {
		return bucketlayout.EncryptionKeys(ctx, c.session.Client())
	})
	switch {
	case err != nil:
		return err
	case slices.Contains(names.([]string), name):
		c.masterKeys.Store(strings.Clone(name), nil)
		return nil
	case kms:
		return s3err.NoSuchKMSKey.With("Invalid keyId %.200q: this cluster has no master key with that name. Use the name of a configured master key.", name)
	}
	return s3err.NoMasterKey
}
