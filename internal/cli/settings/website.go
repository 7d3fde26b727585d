package settings

import (
	"net/url"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/sitehost"
)

// checkWebsiteDomain fails if a site could have a host name of S3 or of the console. A bucket's name can contain dots,
// so sites occupy all names below their domain, and so do the buckets below s3.domain.
func (c *Node) checkWebsiteDomain() error {
	domain := c.S3.WebsiteDomain
	overlap := func(setting, value string) error {
		return foci.Errorf(foci.Invalid, "s3.website_domain %s overlaps %s %s, so a site could have the same host name: give the websites a separate domain", domain, setting, value)
	}
	switch {
	case domain == "":
		return nil
	case !sitehost.IsDomain(domain):
		return foci.Errorf(foci.Invalid, "s3.website_domain %.80q: want a lower-case domain of at least two labels without a port, like sites.example.net", domain)
	case c.S3.Listen == "" && c.Console.Listen == "":
		return foci.Errorf(foci.Invalid, "s3.website_domain needs a gateway: set listen under [s3] to IP:port, like 127.0.0.1:9000")
	case sitehost.Within(c.S3.Domain, domain), sitehost.Within(domain, c.S3.Domain):
		return overlap("s3.domain", c.S3.Domain)
	}
	for _, public := range [...]struct{ setting, url string }{{"s3.public_url", c.S3.PublicURL}, {"console.public_url", c.Console.PublicURL}} {
		// The checks of the sections report a malformed URL.
		if u, err := url.Parse(public.url); err == nil && sitehost.Within(u.Host, domain) {
			return overlap(public.setting, public.url)
		}
	}
	return nil
}
