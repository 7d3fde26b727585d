package s3op

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/foci-store/foci/internal/s3/s3err"
)

// subresources holds the query parameters that select an operation.
var subresources = func() map[string]bool {
	names := map[string]bool{}
	for i := range All {
		if name, _, _ := strings.Cut(All[i].Query, "&"); name != "" && !strings.Contains(name, "=") {
			names[name] = true
		}
	}
	return names
}()

// CheckQuery fails if a write has a query parameter that selects a different target than the operation would
// change. For example, [Find] routes "DELETE /bucket/key?acl" to DeleteObject, because S3 has no operation
// that deletes an ACL.
func CheckQuery(o *Operation, query url.Values) error {
	if o.Method == http.MethodGet || o.Method == http.MethodHead {
		return nil
	}
	for name := range query {
		if subresources[name] && o.Query == "" {
			return NotAllowed(o.Method, strings.ToUpper(name))
		}
	}
	switch o.Name {
	case "PutObject", "CopyObject", "CreateMultipartUpload", "UploadPart", "UploadPartCopy", "CompleteMultipartUpload", "DeleteBucket", "DeleteObjects":
		if query.Has("versionId") {
			return s3err.Argument("versionId", query.Get("versionId"), "This operation does not accept a version-id.")
		}
	case "DeleteObject":
		if query.Has("partNumber") {
			return s3err.Argument("partNumber", query.Get("partNumber"), "This operation does not accept a part number.")
		}
	}
	return nil
}
