package sse

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
	"github.com/foci-store/foci/internal/s3proto/ssec"
)

var (
	// createsObject lists the operations that choose the encryption of an object.
	createsObject = []string{"PutObject", "PostObject", "CopyObject", "CreateMultipartUpload"}
	// needsCustomerKey lists the other operations that accept the customer key of their object.
	needsCustomerKey = []string{"GetObject", "HeadObject", "GetObjectAttributes", "UploadPart", "UploadPartCopy", "ListParts", "CompleteMultipartUpload"}
)

// CheckHeader fails unless the operation accepts an encryption header. It parses the customer
// key to which the header belongs.
func (s *State) CheckHeader(name, value string) (err error) {
	creates := slices.Contains(createsObject, s.req.Op.Name)
	unsupported := strings.ToLower(name) + " header is not supported for this operation."
	switch name {
	case request.SSEHeader, request.KMSKeyHeader, request.ContextHeader, request.BucketKeyHeader:
		if !creates && s.req.Op.Name != "CompleteMultipartUpload" { // The MinIO SDK repeats these headers in a completion.
			return s3err.Argument(strings.ToLower(name), value, "%s", unsupported)
		}
	case ssec.Prefix + "Algorithm", ssec.Prefix + "Key", ssec.Prefix + "Key-Md5":
		if !creates && !slices.Contains(needsCustomerKey, s.req.Op.Name) {
			return s3err.EncryptionNotApplicable
		}
		if s.Customer == nil { // The key may have been parsed already for another of the three headers.
			s.Customer, err = s.customerKey(ssec.Prefix)
		}
	case ssec.SourcePrefix + "Algorithm", ssec.SourcePrefix + "Key", ssec.SourcePrefix + "Key-Md5":
		if s.req.Op.Header != request.CopySourceHeader {
			return s3err.EncryptionNotApplicable
		}
		s.Source, err = s.customerKey(ssec.SourcePrefix)
	default: // The value may be a key under a misspelled name, so the error omits the value.
		return s3err.InvalidArgument.With("%.200s", unsupported)
	}
	return err
}

// requested parses the headers of SSE-S3 and SSE-KMS. The key result is the name of the master key, or "" if the
// request asks for neither. The kms result is nil unless the request asks for SSE-KMS.
func (s *State) requested() (key string, kms *objmeta.KMS, err error) {
	h := s.req.HTTP.Header
	invalid := func(name, why string) (string, *objmeta.KMS, error) {
		return "", nil, s3err.Argument(strings.ToLower(name), foci.Clip(h.Get(name)), "%s", why)
	}
	method, id, text, bucketKey := h.Get(request.SSEHeader), h.Get(request.KMSKeyHeader), h.Get(request.ContextHeader), strings.ToLower(h.Get(request.BucketKeyHeader))
	switch {
	case method != "" && s.Customer != nil:
		return invalid(request.SSEHeader, "Server Side Encryption with Customer provided key is incompatible with the encryption method specified")
	case method == s3xml.DualLayer:
		return "", nil, s3err.NotImplemented("dual-layer encryption (" + method + ")")
	case method != "" && method != s3xml.AES256 && method != s3xml.KMS:
		return invalid(request.SSEHeader, "The encryption method specified is not supported")
	case method != s3xml.KMS && id+text != "":
		return invalid(request.SSEHeader, "Server Side Encryption with AWS KMS managed key requires HTTP header x-amz-server-side-encryption : aws:kms")
	case text != "" && !validContext(text):
		return invalid(request.ContextHeader, "The header 'x-amz-server-side-encryption-context' shall be Base64-encoded UTF-8 string holding JSON which represents a string-string map")
	case bucketKey != "" && bucketKey != "true" && bucketKey != "false":
		return invalid(request.BucketKeyHeader, "The value of x-amz-server-side-encryption-bucket-key-enabled must be true or false.")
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

// Choose selects the encryption of a new object, and records the SSE-KMS options in its attributes.
func (s *State) Choose(a *objmeta.Attributes) error {
	key, kms, err := s.requested()
	if err != nil {
		return err
	}
	fallback := s.catalog.DefaultEncryption(s.req.Bucket)
	if key == "" && s.Customer == nil && fallback.IsZero() {
		return nil
	}
	rule, err := s.catalog.EncryptionRule(s.req.Context(), s.req.Bucket, fallback)
	switch {
	case err != nil:
		return err
	case s.Customer != nil && rule.BlocksCustomerKeys():
		return s3err.AccessDenied.With("This bucket has blocked uploads that specify Server Side Encryption with Customer provided keys (SSE-C). Specify a different encryption type.")
	case s.Customer != nil:
		s.Label.Customer = true
		s.Object, s.Envelope = s.Customer.NewObjectKey()
		return nil
	case key != "":
		if err := s.catalog.RequireMasterKey(s.req.Context(), key, kms != nil); err != nil {
			return err
		}
		s.Label.Key = key
	case rule.Default.SSEAlgorithm == s3xml.KMS:
		kms = &objmeta.KMS{Key: fallback.Key}
	}
	if a.KMS = kms; kms != nil {
		given := s.req.HTTP.Header.Get(request.BucketKeyHeader)
		kms.BucketKey = strings.EqualFold(given, "true") || given == "" && rule.BucketKeyEnabled
	}
	return nil
}

// Show sets the response headers that describe the encryption of an object or an upload.
func (s *State) Show(label client.Encryption, kms *objmeta.KMS) {
	h := s.req.W.Header()
	if kms != nil && kms.Key != label.Key {
		kms = nil
	}
	switch {
	case label.Customer && s.Customer != nil && s.req.Op.Name != "CompleteMultipartUpload":
		s.Customer.Show(h)
	case label.Key == "":
	case label.Key == client.DefaultKey && kms == nil:
		h.Set(request.SSEHeader, s3xml.AES256)
	default:
		h.Set(request.SSEHeader, s3xml.KMS)
		h.Set(request.KMSKeyHeader, label.Key)
		if kms != nil && kms.BucketKey {
			h.Set(request.BucketKeyHeader, "true")
		}
		if kms != nil && kms.Context != "" && slices.Contains(createsObject, s.req.Op.Name) {
			h.Set(request.ContextHeader, kms.Context)
		}
	}
}
