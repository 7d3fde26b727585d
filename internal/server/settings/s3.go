package settings

import (
	"net"
	"net/netip"
	"reflect"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/sharelink"
	"github.com/foci-store/foci/internal/server/s3ca"
)

// S3 is the [s3] section of the configuration file.
type S3 struct {
	// Listen is the IP:port of the S3 gateway, or :port for all addresses. Empty disables the
	// gateway. Create keys for S3 clients with foci user add.
	Listen string `toml:"listen,omitempty"`

	// Domain enables virtual-hosted-style requests to BUCKET.DOMAIN. If it is empty, only
	// path-style requests are accepted.
	Domain string `toml:"domain,omitempty"`

	// WebsiteDomain enables static websites at BUCKET.WEBSITE-DOMAIN. The gateway and the console serve nothing else
	// in this domain. It is valid without Listen, for a node with a console.
	WebsiteDomain string `toml:"website_domain,omitempty"`

	// WebsiteHosts gives websites their own host names. It maps each name to a bucket. The gateway and the console serve
	// nothing else under these names. Like WebsiteDomain, it is valid without Listen.
	WebsiteHosts map[string]string `toml:"website_hosts,omitempty"`

	// PublicURL is the address that foci share puts in links, such as https://s3.example.org. If it is
	// empty, links use the listen address.
	PublicURL string `toml:"public_url,omitempty"`

	// Cert and Key are the PEM files with the certificate and private key for HTTPS. Set both or
	// neither. Without them, a gateway beyond loopback gets its certificates from the cluster's authority.
	Cert string `toml:"cert,omitempty"`
	Key  string `toml:"key,omitempty"`

	// PlainHTTP chooses between plain HTTP and HTTPS for a gateway without Cert. If it is nil, a gateway on loopback serves
	// plain HTTP, and any other gateway serves HTTPS unless it has served plain HTTP beyond loopback at its last start.
	PlainHTTP *bool `toml:"plain_http,omitempty"`

	// Names lists further host names and IP addresses under which clients reach the gateway. The node puts them into the
	// certificates that it issues.
	Names []string `toml:"names,omitempty"`

	// TrustedProxies lists the IP addresses and networks of reverse proxies. The gateway takes the
	// client's address and scheme from the X-Forwarded-For and X-Forwarded-Proto headers of these peers.
	TrustedProxies []string `toml:"trusted_proxies,omitempty"`

	// DisableSignatureV2 makes the gateway refuse signature version 2.
	DisableSignatureV2 bool `toml:"disable_signature_v2,omitempty"`

	// KeepWarm is how long after a request the gateway keeps reading the user and the bucket's settings in the background,
	// so that the next request does not wait for them. Zero disables these reads.
	KeepWarm Duration `toml:"keep_warm,omitempty"`
}

// Proxies returns TrustedProxies as networks.
func (s *S3) Proxies() ([]netip.Prefix, error) { return parseProxies("s3", s.TrustedProxies) }

// parseProxies parses the setting trusted_proxies of a section.
func parseProxies(section string, list []string) ([]netip.Prefix, error) {
	var networks []netip.Prefix
	for _, text := range list {
		network, err := netip.ParsePrefix(text)
		if addr, notAddr := netip.ParseAddr(text); notAddr == nil && addr.Zone() == "" {
			network, err = addr.Prefix(addr.BitLen())
		}
		switch {
		case err != nil || network.Addr().Is4In6():
			return nil, foci.Errorf(foci.Invalid, "%s.trusted_proxies %.80q: want an IP address or a network, like 10.0.0.5 or 10.0.0.0/24", section, text)
		case network != network.Masked():
			return nil, foci.Errorf(foci.Invalid, "%s.trusted_proxies %q is ambiguous: write %s for one proxy, or %s for the network", section, text, network.Addr(), network.Masked())
		}
		networks = append(networks, network)
	}
	return networks, nil
}

// check validates the section. It allows a non-loopback address only if allowPublic is true,
// which it is when the configuration has a cluster key or sets insecure.
func (s *S3) check(allowPublic bool) error {
	// These settings need no address, because the gateway of foci up gets its address separately.
	withoutAddress := S3{WebsiteDomain: s.WebsiteDomain, WebsiteHosts: s.WebsiteHosts, PlainHTTP: s.PlainHTTP}
	switch host, port, err := net.SplitHostPort(s.Listen); {
	case s.Listen == "" && !reflect.DeepEqual(*s, withoutAddress):
		return foci.Errorf(foci.Invalid, "[s3] has no listen address: set listen to IP:port, like 127.0.0.1:9000")
	case s.Listen == "":
		return nil
	case err != nil || !isPort(port) || host != "" && !isIP(host):
		return foci.Errorf(foci.Invalid, "s3.listen %.80q: want IP:port, like 127.0.0.1:9000, or :port", s.Listen)
	case (s.Cert == "") != (s.Key == ""):
		return foci.Errorf(foci.Invalid, "[s3] needs both cert and key, or neither")
	case s.Cert != "" && s.PlainHTTP != nil && *s.PlainHTTP:
		return foci.Errorf(foci.Invalid, "S3 has both a certificate and plain_http (--plain-http): remove one of them")
	case s.KeepWarm < 0:
		return foci.Errorf(foci.Invalid, "s3.keep_warm is negative: want a duration like \"1h\", or \"0s\" for no background reads")
	case !allowPublic && !netip.MustParseAddr(hostOr(host, "0.0.0.0")).Unmap().IsLoopback():
		return foci.Errorf(foci.Denied, "s3.listen %s can be reached from other machines, and there is no cluster key to authenticate clients: set key, or set insecure to allow anyone access", s.Listen)
	}
	if _, err := s.Proxies(); err != nil {
		return err
	}
	for _, name := range s.Names {
		if err := s3ca.CheckName(name); err != nil {
			return foci.Errorf(foci.Invalid, "s3.names (--s3-name): %w", err)
		}
	}
	return s.checkPublicURL()
}

// checkS3Authority refuses the settings that need the cluster's authority for S3, if the cluster has no key to protect it.
func (c *Node) checkS3Authority() error {
	if s := &c.S3; c.Key == "" && s.Cert == "" && s.PlainHTTP != nil && !*s.PlainHTTP {
		return foci.Errorf(foci.Invalid, "s3.plain_http = false needs the cluster key to issue a certificate: set key, or set cert and key under [s3]")
	}
	return nil
}

// IsExposed reports whether other machines may be able to reach a listen address. The empty address is not exposed.
func IsExposed(listen string) bool {
	host, _, err := net.SplitHostPort(listen)
	ip, _ := netip.ParseAddr(host) // A host name is not known to be loopback.
	return err == nil && host != "localhost" && !ip.Unmap().IsLoopback()
}

func (s *S3) checkPublicURL() error {
	if s.PublicURL == "" {
		return nil
	}
	u, err := sharelink.ParseEndpoint(s.PublicURL)
	if err != nil {
		return foci.Errorf(foci.Invalid, "s3.public_url: %w", err)
	}
	if bucket, ok := sharelink.BucketOfHost(u.Host, s.Domain); ok {
		return foci.Errorf(foci.Invalid, "s3.public_url %s is a subdomain of s3.domain, so it names the bucket %s: use the domain itself or an unrelated host", u, bucket)
	}
	return nil
}

func hostOr(host, other string) string {
	if host == "" {
		return other
	}
	return host
}

func isPort(s string) bool {
	_, err := strconv.ParseUint(s, 10, 16)
	return err == nil
}

func isIP(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil
}
