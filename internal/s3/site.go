package s3

import (
	"net/http"

	"github.com/foci-store/foci/internal/s3/website"
)

// serveSite serves a request whose host belongs to the websites. Such a request never reaches S3 or STS.
func (c *call) serveSite(bucket string) error {
	c.site = &website.Site{Req: &c.req, Catalog: c.server.catalog, Access: &c.access, Finder: &c.finder, Reads: objectReads(c)}
	if err := c.site.Begin(bucket); err != nil {
		return err
	}
	if !c.server.cfg.Ready() {
		return errNoLayout
	}
	if err := c.site.Load(); err != nil {
		return err
	}
	if c.req.HTTP.Method == http.MethodOptions {
		return bucketCORS(c).Preflight()
	}
	if origin := c.req.HTTP.Header.Get("Origin"); origin != "" {
		bucketCORS(c).AddHeaders(origin)
	}
	if err := c.throttle(); err != nil { // The charge is refunded if the site denies the request without an error document.
		return err
	}
	return c.site.Serve()
}
