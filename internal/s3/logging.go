package s3

import (
	"strings"
	"time"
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
