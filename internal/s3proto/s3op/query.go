package s3op

import (
	"net/url"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// CheckQuery fails if a write has a query parameter that selects a version or a part, which the operation would ignore.
func CheckQuery(o *Operation, query url.Values) error {
	switch o.Name {
	case "PutObject", "CopyObject", "CreateMultipartUpload", "UploadPart", "UploadPartCopy", "CompleteMultipartUpload":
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
