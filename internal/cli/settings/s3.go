package settings

import (
	"net"
	"net/netip"
	"strconv"

	"github.com/foci-store/foci"
)

// S3 is the [s3] section of the configuration file.
type S3 struct {
	// Listen is the IP:port of the S3 gateway, or :port for all addresses. Empty disables the
	// gateway. Create keys for S3 clients with foci credential --s3.
	Listen string `toml:"listen,omitempty"`

	// Domain enables virtual-hosted-style requests to BUCKET.DOMAIN. If it is empty, only
	// path-style requests are accepted.
	Domain string `toml:"domain,omitempty"`

	// Cert and Key are the PEM files with the certificate and private key for HTTPS. Set both or
	// neither. Without them, the gateway serves plain HTTP.
	Cert string `toml:"cert,omitempty"`
	Key  string `toml:"key,omitempty"`
}

// check validates the section. It allows a non-loopback address only if allowPublic is true,
// which it is when the configuration has a cluster key or sets insecure.
func (s *S3) check(allowPublic bool) error {
	switch host, port, err := net.SplitHostPort(s.Listen); {
	case s.Listen == "" && *s != (S3{}):
		return foci.Errorf(foci.Invalid, "[s3] has no listen address: set listen to IP:port, like 127.0.0.1:9000")
	case s.Listen == "":
		return nil
	case err != nil || !isPort(port) || host != "" && !isIP(host):
		return foci.Errorf(foci.Invalid, "s3.listen %.80q: want IP:port, like 127.0.0.1:9000, or :port", s.Listen)
	case (s.Cert == "") != (s.Key == ""):
		return foci.Errorf(foci.Invalid, "[s3] needs both cert and key, or neither")
	case !allowPublic && !netip.MustParseAddr(hostOr(host, "0.0.0.0")).Unmap().IsLoopback():
		return foci.Errorf(foci.Denied, "s3.listen %s can be reached from other machines, and there is no cluster key to authenticate clients: set key, or set insecure to allow anyone access", s.Listen)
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
