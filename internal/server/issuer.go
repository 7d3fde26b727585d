package server

import (
	"crypto/tls"
	"log/slog"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/sitehost"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/s3ca"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	// renewAge is the age at which a gateway replaces a certificate.
	renewAge = s3ca.Lifetime / 3
	// maxIssued limits the cached certificates, because a local client can connect to millions of loopback addresses.
	maxIssued = 1024
)

var errNoAuthority = foci.Errorf(foci.NotReady, "the cluster has no authority for S3 yet")

// issuer issues the certificates of a gateway during the TLS handshakes, so a renewal or a new address needs neither a
// file nor a quorum.
//
// A certificate has only the name that the client has asked for. The client's copy of the authority's certificate may
// be too old to permit some of the gateway's names. Such a client would refuse a certificate that had all of the names.
type issuer struct {
	host hostenv.Host
	keys *auth.Keys
	// domains holds the gateway's host names, some of which are wildcards. addresses holds the configured IP addresses.
	domains, addresses []string
	// bound holds the hosts at which the gateway listens.
	bound []string

	mu        sync.Mutex
	stored    *layout.Authority           // stored is the stored form from which the authority field was decrypted; guarded by mu.
	authority *s3ca.Authority             // guarded by mu
	issued    map[string]*tls.Certificate // issued is indexed by an entry of the domains field or by a local address; guarded by mu.
}

// addNames adds the names under which clients may reach a gateway. It skips the names that no certificate can have.
func (i *issuer) addNames(c *settings.Node, s *settings.S3, log *slog.Logger) {
	hostname := i.host.Hostname()
	short, _, _ := strings.Cut(hostname, ".")
	names := slices.Concat([]string{"localhost", hostname, short + ".local"}, s.Names, slices.Sorted(maps.Keys(s.WebsiteHosts)), i.bound)
	for _, a := range c.Addresses {
		own, _ := route.ParseAddress(a.Addr) // The settings have been validated.
		names = append(names, own.Host)
	}
	if u, err := url.Parse(s.PublicURL); err == nil {
		names = append(names, u.Hostname())
	}
	if s.Domain != "" {
		names = append(names, s.Domain, "*."+s.Domain)
	}
	if s.WebsiteDomain != "" {
		names = append(names, "*."+s.WebsiteDomain)
	}
	for _, name := range names {
		ip, notIP := netip.ParseAddr(name)
		name = strings.TrimSuffix(strings.ToLower(name), ".")
		switch err := s3ca.CheckName(name); {
		case name == "", ip.IsUnspecified():
		case err != nil:
			log.Info("the certificate for S3 omits a name", "why", err)
		case notIP == nil:
			i.addresses = append(i.addresses, name)
		default:
			i.domains = append(i.domains, name)
		}
	}
}

// presentNames returns the names that the authority must permit. They include the machine's present addresses if the
// gateway listens on a wildcard.
func (i *issuer) presentNames() []string {
	names := slices.Concat(i.domains, i.addresses)
	for _, host := range i.bound {
		if wildcard, _ := netip.ParseAddr(host); host != "" && !wildcard.IsUnspecified() {
			continue
		}
		for _, ip := range i.host.IPs() {
			if host == "" || familyOf(host) == familyOf(ip.String()) {
				names = append(names, ip.String())
			}
		}
	}
	return names
}

// open decrypts the cluster's authority.
func (i *issuer) open(stored *layout.Authority) (*s3ca.Authority, error) {
	i.mu.Lock()
	last, known := i.stored, i.authority
	i.mu.Unlock()
	if stored == last {
		return known, nil
	}
	sealing, err := i.keys.SealingKeys(time.Now())
	if err != nil {
		return nil, err
	}
	a, err := s3ca.Open(stored, sealing, known)
	if err != nil {
		return nil, err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.stored, i.authority, i.issued = stored, a, map[string]*tls.Certificate{}
	return a, nil
}

// opensAfterRestart reports whether the present cluster keys can decrypt an authority.
func (i *issuer) opensAfterRestart(stored *layout.Authority) bool {
	sealing, _ := i.keys.SealingKeys(time.Now()) // Without keys, Open fails.
	_, err := s3ca.Open(stored, sealing, nil)
	return err == nil
}

// certificate returns the certificate for a handshake.
func (i *issuer) certificate(stored *layout.Authority, hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if stored == nil || hello.Conn == nil {
		return nil, errNoAuthority
	}
	a, err := i.open(stored)
	if err != nil {
		return nil, err
	}
	name, isDomain := i.nameFor(hello)
	i.mu.Lock()
	cert := i.issued[name]
	i.mu.Unlock()
	now := time.Now()
	if cert != nil && now.After(cert.Leaf.NotBefore) && now.Sub(cert.Leaf.NotBefore) < renewAge {
		return cert, nil
	}
	names := []string{name}
	if !isDomain {
		names = append(names, i.translatedAddresses()...)
	}
	if cert, err = a.Issue(names, now); err != nil {
		return nil, err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if len(i.issued) >= maxIssued {
		clear(i.issued)
	}
	if i.authority == a {
		i.issued[name] = cert
	}
	return cert, nil
}

// nameFor returns the entry of i.domains that a client has asked for, or else the address at which the client has arrived.
func (i *issuer) nameFor(hello *tls.ClientHelloInfo) (name string, isDomain bool) {
	asked := sitehost.Name(hello.ServerName)
	_, parent, _ := strings.Cut(asked, ".")
	for _, name := range []string{asked, "*." + parent} {
		if slices.Contains(i.domains, name) {
			return name, true
		}
	}
	local, _ := netip.ParseAddrPort(hello.Conn.LocalAddr().String()) // A TCP address is valid.
	return local.Addr().Unmap().WithZone("").String(), false
}

// translatedAddresses returns the addresses that a client may have dialed through NAT or a container's published port.
// A handshake does not show such an address. The result omits the machine's own public addresses, because some clients'
// copies of the authority might not permit those addresses.
func (i *issuer) translatedAddresses() []string {
	return slices.DeleteFunc(append([]string{ipv4Loopback, "::1"}, i.addresses...), func(text string) bool {
		ip := netip.MustParseAddr(text)
		return !s3ca.IsPrivate(ip) && i.host.HasIP(ip)
	})
}
