package catalog

import (
	"bytes"
	"crypto/rand"
	"net/http"
	"net/url"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Document is a type of bucket setting. A setting is stored as the text that the client sent.
type Document struct {
	Prefix    string // Prefix is the key prefix of the setting's records.
	Parse     func(bucket string, text []byte) (any, error)
	Missing   *s3err.Fault // Missing is the error if a bucket lacks the setting.
	Status    int          // Status is the HTTP status of a successful put.
	MediaType string       // MediaType is the content type; empty means XML.

	// parseStored, if not nil, replaces the Parse field for a stored setting. An earlier release may have accepted that
	// setting with fewer checks. meta is the record's metadata; see [iam.Author.Meta].
	parseStored func(bucket string, text []byte, meta string) (any, error)
	// weakening is nil unless the setting can protect a bucket. It describes how replacing one parsed setting with another
	// weakens the bucket, or returns "". A nil argument is a missing setting.
	weakening func(old, next any) string
	// dialect is stored in the metadata of the setting's record.
	dialect string
	// bound is true for the types of setting that release 0.5.0 did not delete when it removed a bucket. Instead of a
	// dialect, the record's metadata holds the version of the bucket's marker, so that a later bucket of that name does
	// not inherit the setting.
	bound bool
	// Trim, unless nil, normalizes a valid text before it is stored.
	Trim func(text []byte) []byte
}

// The types of bucket settings.
var (
	CORS = &Document{Prefix: reserved.CORS, Missing: s3err.NoSuchCORS, Status: http.StatusOK, Parse: func(_ string, text []byte) (any, error) {
		if err := s3xml.CheckCORSElements(bytes.NewReader(text)); err != nil {
			return nil, err
		}
		return s3xml.ReadCORS(bytes.NewReader(text))
	}, parseStored: func(_ string, text []byte, _ string) (any, error) {
		return s3xml.ReadCORS(bytes.NewReader(text))
	}}
	Tags = &Document{Prefix: reserved.Tags, Missing: s3err.NoSuchTagSet, Status: http.StatusNoContent, Parse: func(_ string, text []byte) (any, error) {
		tags, err := s3xml.ReadTagging(bytes.NewReader(text))
		if err != nil {
			return nil, err
		}
		return tags, CheckBucketTags(tags)
	}}
	Lifecycle = &Document{Prefix: reserved.Lifecycle, Missing: s3err.NoSuchLifecycle, Status: http.StatusOK, Parse: func(_ string, text []byte) (any, error) {
		return s3xml.ReadLifecycle(bytes.NewReader(text))
	}, parseStored: func(_ string, text []byte, _ string) (any, error) {
		return s3xml.ReadStoredLifecycle(bytes.NewReader(text))
	}, Trim: func(text []byte) []byte { return s3xml.AddRuleIDs(text, rand.Text) }}
	Policy = &Document{
		Prefix: reserved.Policy, Missing: s3err.NoSuchPolicy, Status: http.StatusNoContent, MediaType: "application/json",
		Parse: func(bucket string, text []byte) (any, error) { return iam.ParsePolicy(bucket, text) },
		parseStored: func(bucket string, text []byte, meta string) (any, error) {
			return iam.LoadPolicy(bucket, text, meta), nil
		},
		weakening: weakensIf("remove or narrow a Deny of the bucket policy", (*iam.Policy).DropsDenyOf),
		dialect:   iam.Dialect,
		Trim:      iam.TrimPolicy,
	}
	Ownership = &Document{Prefix: reserved.Ownership, Missing: s3err.NoSuchOwnership, Status: http.StatusOK, Parse: func(_ string, text []byte) (any, error) {
		if len(text) == 0 { // An empty record means that the setting was deleted, which differs from the default.
			return "", nil
		}
		return s3xml.ReadOwnership(bytes.NewReader(text))
	}}
	ACL = &Document{Prefix: reserved.ACL, Status: http.StatusOK, Parse: func(bucket string, text []byte) (any, error) {
		return parseACL(bucket, text, aclDialect)
	}, parseStored: parseACL, dialect: aclDialect}
)

// PublicAccessBlock restricts public policies and ACLs.
var PublicAccessBlock = &Document{Prefix: reserved.PublicAccessBlock, Status: http.StatusOK, Parse: func(_ string, text []byte) (any, error) {
	return s3xml.ReadPublicAccessBlock(bytes.NewReader(text))
}, weakening: weakensIf("turn off a setting of the public access block", iam.PublicAccessBlock.DropsPartOf)}

// Encryption holds the rule of the last PutBucketEncryption. The layout alone determines the default key, which the
// foci command can change too. The document holds the remaining parts of the rule, which only S3 clients see.
var Encryption = &Document{Prefix: reserved.Encryption, Parse: func(_ string, text []byte) (any, error) {
	return s3xml.ReadEncryption(bytes.NewReader(text))
}, weakening: weakensIf("unblock SSE-C", func(next, old s3xml.EncryptionRule) bool {
	return old.BlocksCustomerKeys() && !next.BlocksCustomerKeys()
})}

// weakensIf returns a value for Document.weakening. The drops callback receives the zero value for a missing setting.
func weakensIf[T any](change string, drops func(next, old T) bool) func(old, next any) string {
	return func(old, next any) string {
		from, _ := old.(T)
		to, _ := next.(T)
		if drops(to, from) {
			return change
		}
		return ""
	}
}

// load parses a stored setting.
func (d *Document) load(bucket string, text []byte, meta string) (v any, err error) {
	if d.parseStored != nil {
		v, err = d.parseStored(bucket, text, meta)
	} else {
		v, err = d.Parse(bucket, text)
	}
	if err != nil {
		return nil, s3err.Internal.Because(err) // The text was validated before it was stored.
	}
	return v, nil
}

// CheckBucketTags validates the tags of a bucket.
func CheckBucketTags(tags url.Values) error {
	return objmeta.CheckTags(tags, objmeta.MaxBucketTags, "Bucket tag count cannot be greater than 50")
}

func (d *Document) record(bucket string) foci.Name {
	return reserved.Name(d.Prefix, bucket)
}
