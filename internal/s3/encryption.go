package s3

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/ssec"
)

// The headers of SSE-S3 and SSE-KMS.
const (
	sseHeader       = "X-Amz-Server-Side-Encryption"
	kmsKeyHeader    = sseHeader + "-Aws-Kms-Key-Id"
	contextHeader   = sseHeader + "-Context"
	bucketKeyHeader = sseHeader + "-Bucket-Key-Enabled"
)

// encryption is the encryption state of a request. For SSE-S3 and SSE-KMS, the gateway only marks the
// records, and the replicas encrypt them. For SSE-C, the gateway encrypts; see encryption_customer.go.
type encryption struct {
	// customer and source are the customer keys of the object and of a copy's source, or nil.
	customer, source *ssec.CustomerKey
	// mark is the encryption of the records that the request writes. If mark is zero, the replicas
	// apply the bucket's default.
	mark client.Encryption
	// object and envelope are set if the request writes SSE-C content.
	object   *ssec.ObjectKey
	envelope *ssec.Envelope
}

var (
	// createsObject lists the operations that choose the encryption of an object.
	createsObject = []string{"PutObject", "PostObject", "CopyObject", "CreateMultipartUpload"}
	// needsCustomerKey lists the other operations that accept the customer key of their object.
	needsCustomerKey = []string{"GetObject", "HeadObject", "GetObjectAttributes", "UploadPart", "UploadPartCopy", "ListParts", "CompleteMultipartUpload"}
)

// isEncryptionHeader reports whether a header, whose name is in canonical form, concerns encryption.
func isEncryptionHeader(name string) bool {
	return strings.HasPrefix(name, sseHeader) || strings.HasPrefix(name, copySource+"-Server-Side-Encryption")
}

// checkEncryptionHeader fails unless the operation accepts an encryption header. It parses the customer
// key to which the header belongs.
func (c *call) checkEncryptionHeader(name, value string) (err error) {
	creates := slices.Contains(createsObject, c.op.Name)
	unsupported := strings.ToLower(name) + " header is not supported for this operation."
	switch name {
	case sseHeader, kmsKeyHeader, contextHeader, bucketKeyHeader:
		if !creates && c.op.Name != "CompleteMultipartUpload" { // The MinIO SDK repeats them in a completion.
			return s3err.Argument(strings.ToLower(name), value, "%s", unsupported)
		}
	case ssec.Prefix + "Algorithm", ssec.Prefix + "Key", ssec.Prefix + "Key-Md5":
		if !creates && !slices.Contains(needsCustomerKey, c.op.Name) {
			return s3err.EncryptionNotApplicable
		}
		if c.sse.customer == nil { // Another of the three headers may have come first.
			c.sse.customer, err = c.customerKey(ssec.Prefix)
		}
	case ssec.SourcePrefix + "Algorithm", ssec.SourcePrefix + "Key", ssec.SourcePrefix + "Key-Md5":
		if c.op.Header != copySource {
			return s3err.EncryptionNotApplicable
		}
		c.sse.source, err = c.customerKey(ssec.SourcePrefix)
	default: // The value may be a key under a misspelled name, so the error omits the value.
		return s3err.InvalidArgument.With("%.200s", unsupported)
	}
	return err
}

// requestedEncryption parses the headers of SSE-S3 and SSE-KMS. key is the name of the master key, or ""
// if the request asks for neither. kms is nil unless the request asks for SSE-KMS.
func (c *call) requestedEncryption() (key string, kms *objmeta.KMS, err error) {
	h := c.r.Header
	invalid := func(name, why string) (string, *objmeta.KMS, error) {
		return "", nil, s3err.Argument(strings.ToLower(name), foci.Clip(h.Get(name)), "%s", why)
	}
	method, id, text, bucketKey := h.Get(sseHeader), h.Get(kmsKeyHeader), h.Get(contextHeader), strings.ToLower(h.Get(bucketKeyHeader))
	switch {
	case method != "" && c.sse.customer != nil:
		return invalid(sseHeader, "Server Side Encryption with Customer provided key is incompatible with the encryption method specified")
	case method == s3xml.DualLayer:
		return "", nil, s3err.NotImplemented("dual-layer encryption (" + method + ")")
	case method != "" && method != s3xml.AES256 && method != s3xml.KMS:
		return invalid(sseHeader, "The encryption method specified is not supported")
	case method != s3xml.KMS && id+text != "":
		return invalid(sseHeader, "Server Side Encryption with AWS KMS managed key requires HTTP header x-amz-server-side-encryption : aws:kms")
	case text != "" && !validContext(text):
		return invalid(contextHeader, "The header 'x-amz-server-side-encryption-context' shall be Base64-encoded UTF-8 string holding JSON which represents a string-string map")
	case bucketKey != "" && bucketKey != "true" && bucketKey != "false":
		return invalid(bucketKeyHeader, "The value of x-amz-server-side-encryption-bucket-key-enabled must be true or false.")
	case method == "":
		return "", nil, nil
	case method == s3xml.AES256:
		return client.DefaultKey, nil, nil
	}
	key = cmp.Or(iam.MasterKeyName(id), client.DefaultKey)
	return key, &objmeta.KMS{Key: key, Context: text}, nil
}

func validContext(text string) bool {
	var pairs map[string]string
	b, err := base64.StdEncoding.DecodeString(text)
	return err == nil && json.Unmarshal(b, &pairs) == nil && pairs != nil
}

// chooseEncryption sets c.sse for a new object, and records the SSE-KMS options in its attributes.
func (c *call) chooseEncryption(a *objmeta.Attributes) error {
	key, kms, err := c.requestedEncryption()
	if err != nil {
		return err
	}
	fallback := c.defaultEncryption()
	if key == "" && c.sse.customer == nil && fallback.IsZero() {
		return nil
	}
	rule, err := c.cachedEncryptionRule(fallback)
	switch {
	case err != nil:
		return err
	case c.sse.customer != nil && rule.BlocksCustomerKeys():
		return s3err.AccessDenied.With("This bucket has blocked uploads that specify Server Side Encryption with Customer provided keys (SSE-C). Specify a different encryption type.")
	case c.sse.customer != nil:
		c.sse.mark.Customer = true
		c.sse.object, c.sse.envelope = c.sse.customer.NewObjectKey()
		return nil
	case key != "":
		if err := c.requireMasterKey(key, kms != nil); err != nil {
			return err
		}
		c.sse.mark.Key = key
	case rule.Default.SSEAlgorithm == s3xml.KMS:
		kms = &objmeta.KMS{Key: fallback.Key}
	}
	if a.KMS = kms; kms != nil {
		given := c.r.Header.Get(bucketKeyHeader)
		kms.BucketKey = strings.EqualFold(given, "true") || given == "" && rule.BucketKeyEnabled
	}
	return nil
}

// requireMasterKey fails unless a master key with the given name is configured. It caches the names that it
// has found. A stale entry is harmless, because the replicas refuse a write whose key is missing.
func (c *call) requireMasterKey(name string, kms bool) error {
	if _, known := c.masterKeys.Load(name); known {
		return nil
	}
	names, err := c.settings.Find(c.r.Context(), "master-keys", c.cfg.Now(), func(ctx context.Context) (any, error) {
		return c.s.Client().EncryptionKeys(ctx)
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

// chooseCopyEncryption selects the encryption of a copy. If neither the request nor the bucket chooses one,
// the copy keeps the master key of its source, so that a copy never stores such content in plain text.
func (c *call) chooseCopyEncryption(a *objmeta.Attributes, from *source) {
	if c.sse.mark = cmp.Or(c.sse.mark, c.defaultEncryption()); c.sse.mark.IsZero() && from.encryption.Key != "" {
		c.sse.mark, a.KMS = from.encryption, from.a.KMS
	}
}

// canShare reports whether the object that the request writes may share the chunks of a source.
func (c *call) canShare(from *source) bool {
	return from.info.Name.Bucket == c.bucket && from.plain == nil && from.info.Encryption == c.sse.mark
}

// changesEncryption reports whether a copy asks for encryption or changes the encryption of its source.
func (c *call) changesEncryption(from *source) bool {
	return c.r.Header.Get(sseHeader) != "" || c.sse.customer != nil || from.info.Encryption != c.sse.mark
}

// writer returns the session with which the request writes content.
func (c *call) writer() *client.Session {
	if c.sse.mark.IsZero() {
		return c.s
	}
	return c.s.With(client.SessionOptions{Encryption: c.sse.mark})
}

// showEncryption sets the response headers that describe the encryption of an object or an upload.
func (c *call) showEncryption(mark client.Encryption, kms *objmeta.KMS) {
	h := c.w.Header()
	if kms != nil && kms.Key != mark.Key {
		kms = nil
	}
	switch {
	case mark.Customer && c.sse.customer != nil && c.op.Name != "CompleteMultipartUpload":
		c.sse.customer.Show(h)
	case mark.Key == "":
	case mark.Key == client.DefaultKey && kms == nil:
		h.Set(sseHeader, s3xml.AES256)
	default:
		h.Set(sseHeader, s3xml.KMS)
		h.Set(kmsKeyHeader, mark.Key)
		if kms != nil && kms.BucketKey {
			h.Set(bucketKeyHeader, "true")
		}
		if kms != nil && kms.Context != "" && slices.Contains(createsObject, c.op.Name) {
			h.Set(contextHeader, kms.Context)
		}
	}
}

// keepEncryptionHeaders adds the headers that a policy can test. They do not include a customer key.
func keepEncryptionHeaders(kept map[string]string, h http.Header) {
	for _, name := range [...]string{sseHeader, kmsKeyHeader, ssec.Prefix + "Algorithm"} {
		if value := h.Get(name); value != "" {
			kept[name] = value
		}
	}
}
