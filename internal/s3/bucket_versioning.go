package s3

import (
	"bytes"
	"net/http"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// putBucketVersioning handles PutBucketVersioning. The state is a part of the layout, so the request
// needs a majority of the keepers.
func (c *call) putBucketVersioning() error {
	text, err := c.receiveSetting()
	if err != nil {
		return err
	}
	status, err := s3xml.ReadVersioning(bytes.NewReader(text))
	if err != nil {
		return err
	}
	settings := client.BucketSettings{Versioning: client.VersioningSuspended, Why: "S3 PutBucketVersioning " + c.bucket + " " + status}
	if status == s3xml.Enabled {
		settings.Versioning = client.VersioningEnabled
	}
	if err := c.setBucket(settings); err != nil {
		return err
	}
	c.w.WriteHeader(http.StatusOK)
	return nil
}

// getBucketVersioning handles GetBucketVersioning.
func (c *call) getBucketVersioning() error {
	b, err := c.statBucket()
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
	return c.answer(http.StatusOK, out)
}
