package objmeta

import (
	"bytes"
	"encoding/base64"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/ssec"
)

// KMS holds the SSE-KMS options of an object. The options are only descriptive: the record's encryption label
// determines the actual encryption. They do not apply if a copy by a native client has changed that label.
type KMS struct {
	Key       string `json:"key"`
	Context   string `json:"context,omitempty"` // Context is the encryption context as the client sent it.
	BucketKey bool   `json:"bucket_key,omitempty"`
}

// usePlainSize replaces the stored size of an SSE-C object with the size of its plaintext. It drops the
// envelope if another client has copied the metadata to other content.
func (a *Attributes) usePlainSize(info *client.Info) {
	switch {
	case a.Customer == nil:
	case a.Size != nil && info.Appends == 0 && (info.Size == a.Customer.Stored || info.Size == *a.Size && info.Encryption.Customer):
		info.Size = *a.Size
	default:
		a.Content = Content{Upload: a.Upload}
	}
}

// ContentSize returns the size that S3 clients see for an object with the given stored size and metadata.
func ContentSize(stored int64, meta []byte) int64 {
	if !bytes.Contains(meta, []byte(`"sse_c"`)) {
		return stored
	}
	info := client.Info{Size: stored, Meta: meta}
	Of(&info)
	return info.Size
}

// Sealed returns the attributes in the form in which an SSE-C object stores them, with encrypted checksums.
func (a *Attributes) Sealed(key *ssec.ObjectKey) *Attributes {
	sealed := *a
	if sealed.Sum = SealSum(key, a.Sum); a.PartSums != nil {
		sealed.PartSums = key.SealSum(a.PartSums)
	}
	return &sealed
}

// Unseal reverses [Attributes.Sealed] in place.
func (a *Attributes) Unseal(key *ssec.ObjectKey) (err error) {
	if a.Sum, err = OpenSum(key, a.Sum); err == nil && a.PartSums != nil {
		a.PartSums, err = key.OpenSum(a.PartSums)
	}
	return err
}

// SealSum encrypts a checksum in base64. It keeps the suffix "-N", so that listings can report the
// checksum's type without the key. An empty checksum stays empty.
func SealSum(key *ssec.ObjectKey, sum string) string {
	if sum == "" {
		return ""
	}
	text, _, _ := strings.Cut(sum, "-")
	return base64.StdEncoding.EncodeToString(key.SealSum([]byte(text))) + sum[len(text):]
}

// OpenSum reverses [SealSum].
func OpenSum(key *ssec.ObjectKey, sealed string) (string, error) {
	if sealed == "" {
		return "", nil
	}
	text, _, _ := strings.Cut(sealed, "-")
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return "", foci.Errorf(foci.Corrupt, "the encrypted checksum is malformed: %w", err)
	}
	if b, err = key.OpenSum(b); err != nil {
		return "", err
	}
	return string(b) + sealed[len(text):], nil
}
