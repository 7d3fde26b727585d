package s3op

import (
	"net/http"
	"net/url"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// extensions lists the query parameters that select an operation of MinIO, by level. S3 has no such operations.
var extensions = [...][]string{
	Service: {"events"},
	Bucket: {
		"events", "minio-inventory", "qos", "qos-metrics",
		"replication-check", "replication-metrics", "replication-reset", "replication-reset-cancel", "replication-reset-status",
	},
	Object: {"lambdaArn"},
}

// Misuse returns an error for a malformed or nonstandard request that Find would mistake for a different
// operation, and nil for all other requests.
func Misuse(r *http.Request, level Level, query url.Values) error {
	for _, name := range extensions[level] {
		if query.Has(name) {
			return s3err.NotImplemented("MinIO's extension ?" + name)
		}
	}
	upload, part := query.Has("uploadId"), query.Has("partNumber")
	if from := r.Header.Get("X-Amz-Copy-Source"); from != "" && r.Method != http.MethodPut && (r.Method != http.MethodPost || upload) {
		return s3err.Argument("x-amz-copy-source", from, "You can only specify a copy source header for copy requests.")
	}
	if level != Object {
		return nil
	}
	switch {
	case r.Method == http.MethodGet && query.Has("uploads"):
		return s3err.InvalidRequest.With("Key is not expected for the GET method ?uploads subresource")
	case r.Method == http.MethodGet && query.Has("versions"):
		return s3err.InvalidRequest.With("There is no such thing as the ?versions sub-resource for a key")
	case r.Method == http.MethodPut && part && !upload: // must not replace the object
		return s3err.Argument("partNumber", "partNumber", "This operation does not accept partNumber without uploadId")
	case r.Method == http.MethodPut && upload && !part:
		return NotAllowed(r.Method, "UPLOAD")
	}
	return nil
}

// NotAllowed returns a MethodNotAllowed error for a method and a type of resource.
func NotAllowed(method, resource string) *s3err.Fault {
	return s3err.MethodNotAllowed.About("Method", method).About("ResourceType", resource)
}
