package settings

import (
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/sharelink"
)

// Console is the [console] section of the configuration file.
type Console struct {
	// Listen is the IP:port of the console, or :port for all addresses. Empty disables the console.
	Listen string `toml:"listen,omitempty"`

	// PublicURL is the address that people open, such as https://console.example.org. If it is set, the
	// console refuses other host names, except for loopback names and the names in Cert.
	PublicURL string `toml:"public_url,omitempty"`

	// Cert and Key are the PEM files with the certificate and private key for HTTPS. Set both or
	// neither. They are reloaded when they change.
	Cert string `toml:"cert,omitempty"`
	Key  string `toml:"key,omitempty"`

	// SelfSigned enables HTTPS with a certificate that the node creates and keeps in its directory.
	SelfSigned bool `toml:"self_signed,omitempty"`

	// TrustedProxies lists the IP addresses and networks of reverse proxies, as in [S3].
	TrustedProxies []string `toml:"trusted_proxies,omitempty"`

	// SessionLifetime is the time from a login to the end of its session. It ranges from 1m to 12h; the
	// default is 12h.
	SessionLifetime Duration `toml:"session_lifetime,omitempty"`
}

// Bounds of Console.SessionLifetime.
const (
	minSessionLifetime = time.Minute
	maxSessionLifetime = 12 * time.Hour
)

// Proxies returns TrustedProxies as networks.
func (s *Console) Proxies() ([]netip.Prefix, error) { return parseProxies("console", s.TrustedProxies) }

// Lifetime returns SessionLifetime, or its default.
func (s *Console) Lifetime() time.Duration {
	if s.SessionLifetime == 0 {
		return maxSessionLifetime
	}
	return time.Duration(s.SessionLifetime)
}

// URL returns PublicURL, or nil if that setting is empty.
func (s *Console) URL() (*url.URL, error) {
	if s.PublicURL == "" {
		return nil, nil
	}
	u, err := sharelink.ParseEndpoint(s.PublicURL)
	if err != nil || u.Scheme != "https" {
		return nil, foci.Errorf(foci.Invalid, "console.public_url: want https://HOST or https://HOST:PORT, without a path")
	}
	return u, nil
}

// checkConsole validates the [console] section.
func (c *Node) checkConsole() error {
	s := &c.Console
	switch host, port, err := net.SplitHostPort(s.Listen); {
	case s.Listen == "" && !reflect.ValueOf(*s).IsZero():
		return foci.Errorf(foci.Invalid, "[console] has no listen address: set listen to IP:port, like 127.0.0.1:9001")
	case s.Listen == "":
		return nil
	case err != nil || !isPort(port) || host != "" && !isIP(host):
		return foci.Errorf(foci.Invalid, "console.listen %.80q: want IP:port, like 127.0.0.1:9001, or :port", s.Listen)
	case c.Key == "":
		return foci.Errorf(foci.Invalid, "[console] needs the cluster key to authenticate people: set key, or run foci console instead")
	case c.TLS != TLS{} && c.TLS.IssuingKey == "":
		return foci.Errorf(foci.Invalid, "[console] signs a certificate for each person who logs in: set issuing_key under [tls]")
	case (s.Cert == "") != (s.Key == ""):
		return foci.Errorf(foci.Invalid, "[console] needs both cert and key, or neither")
	case s.SelfSigned && s.Cert != "":
		return foci.Errorf(foci.Invalid, "[console] has both cert and self_signed: remove one of them")
	case s.PublicURL != "" && s.Cert == "" && !s.SelfSigned && len(s.TrustedProxies) == 0:
		return foci.Errorf(foci.Invalid, "console.public_url needs HTTPS: set cert and key, self_signed, or the trusted_proxies that terminate TLS")
	case s.Lifetime() < minSessionLifetime || s.Lifetime() > maxSessionLifetime:
		return foci.Errorf(foci.Invalid, "console.session_lifetime = %v: want 1m to 12h", s.Lifetime())
	}
	if _, err := s.Proxies(); err != nil {
		return err
	}
	_, err := s.URL()
	return err
}
