package s3

import (
	"strings"
	"time"

	"github.com/foci-store/foci/internal/s3/traffic"
)

// logAccess adds a finished request to the access log of its bucket. err is the request's result.
func (c *call) logAccess(began time.Time, err error) {
	if c.server.accessLog == nil {
		return
	}
	if c.site == nil && c.req.Bucket == "" && c.req.Query == nil && strings.HasPrefix(c.req.HTTP.URL.Path, "/") {
		c.locate() // The request was refused before it was routed.
	}
	c.server.accessLog.Record(&c.req, c.site != nil, began, err)
}

// countTraffic adds a finished request to the counters of its user and its bucket.
func (c *call) countTraffic() {
	if r := &c.req; c.server.cfg.Traffic != nil {
		result := traffic.Result{Status: r.W.Status, Received: r.Body.Received(), Sent: r.W.Sent}
		c.server.cfg.Traffic.Record(r, result, func() bool { return c.server.catalog.Exists(r.Context(), r.Bucket) })
	}
}
