package buckets

import (
	"github.com/foci-store/foci/internal/s3/catalog"
	"github.com/foci-store/foci/internal/s3/s3err"
)

// PutWebsite handles PutBucketWebsite.
func (h Settings) PutWebsite() error {
	return h.putSetting(catalog.Website, func(any) error {
		if err := h.Catalog.RequireWebsites(); err != nil {
			return s3err.NotImplemented("PutBucketWebsite").With("%v", err)
		}
		return nil
	})
}
