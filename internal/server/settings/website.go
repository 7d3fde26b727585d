package settings

import (
	"maps"
	"net/url"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/sitehost"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Sites returns the host names of the websites.
func (s *S3) Sites() sitehost.Sites {
	return sitehost.Sites{Domain: s.WebsiteDomain, Hosts: s.WebsiteHosts}
}

// checkWebsiteDomain fails if a site could have a host name of S3 or of the console. A bucket's name can contain dots,
// so the sites occupy all names below the website domain. Likewise, the buckets occupy all names below s3.domain.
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
	if setting, value := c.publicURLIn(sitehost.Sites{Domain: domain}); setting != "" {
		return overlap(setting, value)
	}
	return nil
}

// checkWebsiteHosts is like [Node.checkWebsiteDomain] for the sites that have their own host names.
func (c *Node) checkWebsiteHosts() error {
	hosts := c.S3.WebsiteHosts
	for _, host := range slices.Sorted(maps.Keys(hosts)) {
		switch bucket := hosts[host]; {
		case !sitehost.IsDomain(host):
			return foci.Errorf(foci.Invalid, "s3.website_hosts %.80q: want a lower-case host name of at least two labels without a port, like www.example.com", host)
		case foci.ValidateBucket(bucket) != nil || rights.IsReserved(bucket):
			return foci.Errorf(foci.Invalid, "s3.website_hosts maps %s to %.80q: want the name of a bucket", host, bucket)
		case c.S3.Listen == "" && c.Console.Listen == "":
			return foci.Errorf(foci.Invalid, "s3.website_hosts needs a gateway: set listen under [s3] to IP:port, like 127.0.0.1:9000")
		case sitehost.Within(host, c.S3.Domain):
			return foci.Errorf(foci.Invalid, "s3.website_hosts has %s, which belongs to s3.domain %s: give the website a separate host name", host, c.S3.Domain)
		}
	}
	if setting, value := c.publicURLIn(sitehost.Sites{Hosts: hosts}); setting != "" {
		return foci.Errorf(foci.Invalid, "s3.website_hosts has the host of %s %s: give the website a separate host name", setting, value)
	}
	return nil
}

// publicURLIn returns the first public URL whose host belongs to the given sites, or two empty strings.
func (c *Node) publicURLIn(sites sitehost.Sites) (setting, value string) {
	for _, public := range [...]struct{ setting, url string }{{"s3.public_url", c.S3.PublicURL}, {"console.public_url", c.Console.PublicURL}} {
		// The checks of the sections report a malformed URL.
		if u, err := url.Parse(public.url); err == nil && sites.Contains(u.Host) {
			return public.setting, public.url
		}
	}
	return "", ""
}
