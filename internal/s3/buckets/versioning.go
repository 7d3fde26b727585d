package buckets

import (
	"bytes"
	"net/http"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// PutVersioning handles PutBucketVersioning. The state is a part of the layout, so the request
// needs a majority of the keepers.
func (h Settings) PutVersioning() error {
	text, err := h.receiveSetting()
	if err != nil {
		return err
	}
	status, err := s3xml.ReadVersioning(bytes.NewReader(text))
	if err != nil {
		return err
	}
	settings := client.BucketSettings{Versioning: client.VersioningSuspended, Why: "S3 PutBucketVersioning " + h.Req.Bucket + " " + status}
	if status == s3xml.Enabled {
		settings.Versioning = client.VersioningEnabled
	}
	if err := h.Catalog.SetBucket(h.Req.Context(), h.Editor, h.Req.Bucket, settings); err != nil {
		return err
	}
	h.Req.W.WriteHeader(http.StatusOK)
	return nil
}

// GetVersioning handles GetBucketVersioning.
func (h Settings) GetVersioning() error {
	b, err := h.Catalog.StatBucket(h.Req.Context(), h.Req.Bucket)
	if err != nil {
		return err
	}
	out := new(s3xml.Versioning)
	switch b.Versioning {
	case client.VersioningEnabled:
		out.Status = s3xml.Enabled
	case client.VersioningSuspended:
		out.Status = s3xml.Suspended
	}
	return h.Req.SendXML(http.StatusOK, out)
}
