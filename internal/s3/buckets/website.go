package buckets

import (
	"github.com/foci-store/foci/internal/s3/catalog"
)

// PutWebsite handles PutBucketWebsite.
func (h Settings) PutWebsite() error {
	return h.putSetting(catalog.Website, nil)
}
