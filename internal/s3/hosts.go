package s3

import (
	"crypto/tls"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"

	"github.com/foci-store/foci/internal/base/sitehost"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// minHostBucket is the length of the shortest bucket name that SDKs put into a host name. The host s3.NAME therefore names no bucket.
const minHostBucket = 3

// checkHost refuses a path-style request whose host is a subdomain of one of the server's own names. The client has
// probably put the bucket's name in the host, and the path would then select an object of another bucket.
//
// The check ignores which buckets exist, so that a new bucket cannot make other requests fail. The gateway does not
// treat the subdomain as a bucket either, because a wrong guess would also make the request change the wrong object.
func (c *call) checkHost() error {
	host := sitehost.Name(c.req.HTTP.Host)
	if _, hosted := c.hostBucket(); hosted {
		return nil
	}
	names := c.server.ownNames()
	if slices.Contains(names, host) {
		return nil
	}
	for _, name := range names {
		if bucket, ok := strings.CutSuffix(host, "."+name); ok && len(bucket) >= minHostBucket {
			const text = "The host %.300q seems to name a bucket, because %s is a name of this server. If the host is the server's own address, set s3.public_url to it."
			return s3op.OtherCall(s3err.InvalidRequest, fmt.Sprintf(text, host, name))
		}
	}
	return nil
}

// configuredNames returns the server's own host names, except those of its certificate.
func (c *Config) configuredNames() []string {
	names := append([]string{"localhost", c.Domain}, c.Names...)
	if u, err := url.Parse(c.PublicURL); err == nil {
		names = append(names, u.Host)
	}
	for i := range names {
		names[i] = sitehost.Name(names[i])
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// ownNames returns the server's own host names. The certificate can be replaced while the server runs.
func (s *Server) ownNames() []string {
	if s.cfg.TLS == nil || s.cfg.TLS.GetCertificate == nil {
		return s.names
	}
	cert, err := s.cfg.TLS.GetCertificate(new(tls.ClientHelloInfo))
	if err != nil || cert == nil || cert.Leaf == nil {
		return s.names
	}
	names := slices.Clip(s.names)
	for _, name := range cert.Leaf.DNSNames {
		// A certificate for example.org and *.example.org is shared by a domain's servers, such as storage.example.org.
		domain, _ := publicsuffix.EffectiveTLDPlusOne(name) // The domain is empty for a name such as localhost.
		if isShared := domain == name && slices.Contains(cert.Leaf.DNSNames, "*."+name); !isShared {
			names = append(names, sitehost.Name(name))
		}
	}
	return names
}
