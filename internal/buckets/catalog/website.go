package catalog

import (
	"bytes"
	"context"
	"net/http"

	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Website is a bucket's website configuration. Call [Catalog.RequireWebsites] before you store it.
var Website = &Document{Prefix: reserved.Website, Missing: s3err.NoSuchWebsite, Status: http.StatusOK, bound: true, Parse: func(_ string, text []byte) (any, error) {
	return s3xml.ReadWebsite(bytes.NewReader(text))
}}

// Website returns a bucket's cached website configuration, or nil if it has none.
func (c *Catalog) Website(ctx context.Context, bucket string) (*s3xml.Website, error) {
	v, err := c.Setting(ctx, bucket, Website)
	site, _ := v.(*s3xml.Website)
	return site, err
}
