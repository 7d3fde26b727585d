package s3

import (
	"net/http"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// redirectBrowser sends a person who has opened the gateway's address in a browser to the console, and reports whether
// it has done so. It replaces only the denial of an unsigned ListBuckets, so S3 clients are not affected.
func (c *call) redirectBrowser(err error) bool {
	r := c.req.HTTP
	isPage := strings.HasPrefix(r.Header.Get("Accept"), "text/html") && strings.HasPrefix(r.UserAgent(), "Mozilla/")
	isBare := r.URL.RawQuery == "" && r.Header.Get("Authorization") == ""
	if c.server.cfg.Console == nil || !isPage || !isBare || c.req.Operation() != "ListBuckets" || s3err.Of(err).Status != http.StatusForbidden {
		return false
	}
	target := c.server.cfg.Console(r)
	if target == "" {
		return false
	}
	c.req.Refused = false
	c.req.W.Header().Set("Location", target)
	c.req.W.Header().Set("Cache-Control", "no-store")
	c.req.W.WriteHeader(http.StatusFound)
	return true
}
