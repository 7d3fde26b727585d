package s3

import (
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/s3/lifecycle"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// Foci has no transitions, so it reports the default minimum size for them and accepts no other.
const (
	transitionSizeHeader  = "X-Amz-Transition-Default-Minimum-Object-Size"
	defaultTransitionSize = "all_storage_classes_128K"
)

// getLifecycle handles GetBucketLifecycleConfiguration.
func (c *call) getLifecycle() error {
	return c.withTransitionSize(lifecycleDocument.get)
}

// putLifecycle handles PutBucketLifecycleConfiguration.
func (c *call) putLifecycle() error {
	if size := c.r.Header.Get(transitionSizeHeader); size != "" && size != defaultTransitionSize {
		return s3err.NotImplemented("the minimum transition size " + foci.Clip(size))
	}
	return c.withTransitionSize(lifecycleDocument.put)
}

// withTransitionSize runs a handler, and reports the minimum size for transitions if the handler succeeds.
func (c *call) withTransitionSize(run func(*call) error) error {
	c.w.Header().Set(transitionSizeHeader, defaultTransitionSize)
	err := run(c)
	if err != nil {
		c.w.Header().Del(transitionSizeHeader)
	}
	return err
}

// lifecycleRules returns the cached rules of the request's bucket. It returns nil if they cannot be
// read, because an informational header must not make a request fail.
func (c *call) lifecycleRules() []s3xml.LifecycleRule {
	rules, _ := lifecycleSettings{c.Server}.Rules(c.r.Context(), c.bucket)
	return rules
}

// showExpiration sets x-amz-expiration if a lifecycle rule expires the request's object.
func (c *call) showExpiration(created time.Time, size int64, a *objmeta.Attributes) {
	if f := lifecycle.Expiry(c.lifecycleRules(), c.key, created, size, a.Tags); !f.At.IsZero() {
		c.w.Header().Set("X-Amz-Expiration", fmt.Sprintf(`expiry-date="%s", rule-id="%s"`, f.At.Format(http.TimeFormat), url.PathEscape(f.RuleID)))
	}
}

// showNewExpiration is like [call.showExpiration] for an object that the request has written. The
// size is unknown only for a copy of content that was written outside S3.
func (c *call) showNewExpiration(written foci.Version, a *objmeta.Attributes) {
	if a.Size != nil {
		c.showExpiration(time.Unix(0, written.Time), *a.Size, a)
	}
}

// showAbortDate sets x-amz-abort-date if a lifecycle rule aborts the request's multipart upload.
func (c *call) showAbortDate(began time.Time) {
	if f := lifecycle.Abort(c.lifecycleRules(), c.key, began); !f.At.IsZero() {
		c.w.Header().Set("X-Amz-Abort-Date", f.At.Format(http.TimeFormat))
		c.w.Header().Set("X-Amz-Abort-Rule-Id", url.PathEscape(f.RuleID))
	}
}
