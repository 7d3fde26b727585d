package notify

import (
	"net/http"
	"net/url"

	"github.com/foci-store/foci/internal/buckets/objmeta"
)

// minioSource describes the sender of a request in MinIO's format. Foci records none of these values.
type minioSource struct {
	Host      string `json:"host"`
	Port      string `json:"port"`
	UserAgent string `json:"userAgent"`
}

// toMinIO changes the message for event e to the format of MinIO's notifications.
func (m *message) toMinIO(e *event) {
	r := &m.Records[0]
	r.EventVersion, r.EventSource, r.Region, r.EventName = "2.0", "minio:s3", "", "s3:"+r.EventName
	r.RequestParameters["principalId"], r.RequestParameters["region"] = r.UserIdentity.PrincipalID, ""
	r.Source = &minioSource{Host: r.RequestParameters["sourceIPAddress"]}
	r.S3.Object.Key = url.QueryEscape(e.key) // Unlike S3, MinIO also escapes slashes.
	if e.attributes != nil {
		r.S3.Object.ContentType, r.S3.Object.UserMetadata = e.attributes.ContentType, minioMetadata(e.attributes)
	}
	m.EventName, m.Key = r.EventName, r.S3.Bucket.Name+"/"+e.key
}

// minioMetadata returns an object's headers as MinIO spells them: the standard headers in lower case, and the user's
// metadata in canonical form.
func minioMetadata(a *objmeta.Attributes) map[string]string {
	all := map[string]string{}
	for name, value := range map[string]string{
		"content-type": a.ContentType, "cache-control": a.CacheControl, "content-disposition": a.ContentDisposition,
		"content-encoding": a.ContentEncoding, "content-language": a.ContentLanguage, "expires": a.Expires,
	} {
		if value != "" {
			all[name] = value
		}
	}
	for name, value := range a.Metadata {
		all[http.CanonicalHeaderKey("x-amz-meta-"+name)] = value
	}
	return all
}
