package request

import (
	"net/http"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// The headers that name the source of a copy and the tags of a new object.
const (
	CopySourceHeader = "X-Amz-Copy-Source"
	TaggingHeader    = "X-Amz-Tagging"
)

// The headers of SSE-S3 and SSE-KMS.
const (
	SSEHeader       = "X-Amz-Server-Side-Encryption"
	KMSKeyHeader    = SSEHeader + "-Aws-Kms-Key-Id"
	ContextHeader   = SSEHeader + "-Context"
	BucketKeyHeader = SSEHeader + "-Bucket-Key-Enabled"
)

// IsEncryptionHeader reports whether a header, whose name is in canonical form, concerns encryption.
func IsEncryptionHeader(name string) bool {
	return strings.HasPrefix(name, SSEHeader) || strings.HasPrefix(name, CopySourceHeader+"-Server-Side-Encryption")
}

// StorageClasses lists the storage classes that Foci stores as labels.
var StorageClasses = []string{"STANDARD", "REDUCED_REDUNDANCY", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR"}

// unsupportedHeaders lists the header prefixes of unsupported features that would change the meaning of a
// write.
var unsupportedHeaders = []struct{ prefix, what string }{
	{"X-Amz-Write-Offset-Bytes", "appending by PutObject"},
}

// RefuseUnsupported fails with NotImplemented if a header asks for an unsupported feature, so that the header
// is not silently ignored.
func RefuseUnsupported(h http.Header) error {
	for name, values := range h {
		for _, r := range unsupportedHeaders {
			if strings.HasPrefix(name, r.prefix) && values[0] != "" && !strings.EqualFold(values[0], "false") {
				return s3err.NotImplemented(r.what + " (" + strings.ToLower(name) + ")")
			}
		}
	}
	if class := h.Get("X-Amz-Storage-Class"); class != "" && !slices.Contains(StorageClasses, class) {
		return s3err.NotImplemented("the storage class " + foci.Clip(class))
	}
	return nil
}
