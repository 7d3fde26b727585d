package lifecycle

import (
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// ShowExpiry sets x-amz-expiration if a rule expires an object. The other arguments are those of [Expiry].
func ShowExpiry(h http.Header, rules []s3xml.LifecycleRule, key string, created time.Time, size int64, tags string) {
	if f := Expiry(rules, key, created, size, tags); !f.At.IsZero() {
		h.Set("X-Amz-Expiration", fmt.Sprintf(`expiry-date="%s", rule-id="%s"`, f.At.Format(http.TimeFormat), url.PathEscape(f.RuleID)))
	}
}
