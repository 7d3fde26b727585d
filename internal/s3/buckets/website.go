package buckets

import (
	"github.com/foci-store/foci/internal/buckets/catalog"
)

// PutWebsite handles PutBucketWebsite.
func (h Settings) PutWebsite() error {
	return h.putSetting(catalog.Website, nil)
}
